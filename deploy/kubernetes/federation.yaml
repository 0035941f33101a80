# Apply this once the Job of setup.yaml has completed.
apiVersion: flink.apache.org/v1beta1
kind: FlinkDeployment
metadata:
  name: fashion
spec:
  # The target "flink" of deploy/Dockerfile.
  image: anabranch/flink:0.6.0
  flinkVersion: v2_3
  serviceAccount: flink
  flinkConfiguration:
    high-availability.type: kubernetes
    high-availability.storageDir: file:///opt/flink/state/high-availability
    execution.checkpointing.dir: file:///opt/flink/state/checkpoints
    execution.checkpointing.savepoint-dir: file:///opt/flink/state/savepoints
    # The operator replaces the image's conf/, so these repeat ../flink/config.yaml.
    execution.checkpointing.num-retained: "3"
    env.java.opts.all: >-
      --add-opens=java.base/java.lang=ALL-UNNAMED
      --add-opens=java.base/java.net=ALL-UNNAMED
      --add-opens=java.base/java.io=ALL-UNNAMED
      --add-opens=java.base/java.nio=ALL-UNNAMED
      --add-opens=java.base/sun.nio.ch=ALL-UNNAMED
      --add-opens=java.base/java.lang.reflect=ALL-UNNAMED
      --add-opens=java.base/java.text=ALL-UNNAMED
      --add-opens=java.base/java.time=ALL-UNNAMED
      --add-opens=java.base/java.util=ALL-UNNAMED
      --add-opens=java.base/java.util.concurrent=ALL-UNNAMED
      --add-opens=java.base/java.util.concurrent.atomic=ALL-UNNAMED
      --add-opens=java.base/java.util.concurrent.locks=ALL-UNNAMED
    env.java.opts.taskmanager: -XX:+UseG1GC -XX:G1HeapRegionSize=4m
    state.backend.type: hashmap
    taskmanager.numberOfTaskSlots: "1"
    taskmanager.memory.managed.size: 0b
    taskmanager.memory.task.off-heap.size: 256m
    heartbeat.interval: 2s
    heartbeat.timeout: 20s
    web.cancel.enable: "false"
    metrics.fetcher.update-interval: 2s
    metrics.reporter.prom.factory.class: org.apache.flink.metrics.prometheus.PrometheusReporterFactory
    # The load rises and falls with every round, and each rescaling restarts the job.
    job.autoscaler.enabled: "false"
  podTemplate:
    spec:
      securityContext:
        # The image's user "flink". Without this, its entry point starts as root.
        runAsUser: 9999
        runAsGroup: 9999
        fsGroup: 9999
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: flink-main-container
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /opt/flink/state}
            - {name: config, mountPath: /etc/anabranch, readOnly: true}
            - {name: login, mountPath: /etc/kafka-login, readOnly: true}
      volumes:
        # With the access mode ReadWriteMany.
        - name: state
          persistentVolumeClaim: {claimName: fashion-state}
        - name: config
          configMap: {name: fashion}
        - name: login
          secret: {secretName: fashion-job}
  jobManager:
    replicas: 2
    resource: {memory: 1600m, cpu: 1}
  taskManager:
    resource: {memory: 2g, cpu: 1}
  job:
    jarURI: local:///opt/flink/job/target/anabranch-job.jar
    args: [--config, /etc/anabranch/federation.yaml]
    parallelism: 2
    upgradeMode: savepoint
