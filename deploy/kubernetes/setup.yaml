# The federation's configuration, its Kafka logins, and a Job that creates the topics and the model.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fashion
data:
  federation.yaml: |
    federation: fashion
    kafka:
      bootstrap-servers: kafka:9093
      replication-factor: 3
      properties:
        security.protocol: SASL_SSL
        sasl.mechanism: SCRAM-SHA-512
        # Each Kafka client reads the mounted Secret itself, so the job graph holds no password.
        config.providers: dir
        config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
        sasl.jaas.config: ${dir:/etc/kafka-login:jaas}
    round: {deadline: 2min, quorum: 2, limit: 30}
    cohort: {size: 3, over-selection: 1.3}
    training: {epochs: 1, batch-size: 20, learning-rate: 0.05}
    schedule: {blocks: round-robin}
    curriculum:
      lambda: {from: 1, to: 0.1}
      gamma: {from: 0.1, to: 1}
    average: {decay: 0.85}
---
# A login that may create topics and publish the model.
apiVersion: v1
kind: Secret
metadata:
  name: fashion-admin
stringData:
  jaas: org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="change-me";
---
apiVersion: v1
kind: Secret
metadata:
  name: fashion-job
stringData:
  jaas: org.apache.kafka.common.security.scram.ScramLoginModule required username="job" password="change-me";
---
# Both commands leave an existing federation unchanged, so the Job can be repeated.
apiVersion: batch/v1
kind: Job
metadata:
  name: fashion-init
spec:
  # A Job is immutable, so it must be gone before this file is applied with another image.
  ttlSecondsAfterFinished: 60
  template:
    spec:
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: topics
          image: anabranch/operator:0.6.0
          command: [./anabranch, topics, create, --config, /etc/anabranch/federation.yaml]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/anabranch, readOnly: true}
            - {name: login, mountPath: /etc/kafka-login, readOnly: true}
      containers:
        - name: model
          # The built-in models need this image. For your own weights, the operator image is enough.
          image: anabranch/anabranch:0.6.0
          command: [./anabranch, model, init, --config, /etc/anabranch/federation.yaml,
                    --model, resnet, --model-setting, "cuts=2,4,6", --if-absent]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/anabranch, readOnly: true}
            - {name: login, mountPath: /etc/kafka-login, readOnly: true}
      volumes:
        - name: config
          configMap: {name: fashion}
        - name: login
          secret: {secretName: fashion-admin}
