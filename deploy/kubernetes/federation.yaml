# Topics and model come first, as in README.md.
apiVersion: flink.apache.org/v1beta1
kind: FlinkDeployment
metadata:
  name: fashion
spec:
  # The target "flink" of deploy/Dockerfile.
  image: anabranch/flink:0.1.0
  flinkVersion: v2_2
  serviceAccount: flink
  flinkConfiguration:
    high-availability.type: kubernetes
    high-availability.storageDir: file:///opt/flink/state/high-availability
    execution.checkpointing.dir: file:///opt/flink/state/checkpoints
    execution.checkpointing.savepoint-dir: file:///opt/flink/state/savepoints
    execution.checkpointing.num-retained: "3"
    taskmanager.memory.managed.size: "0"
    metrics.reporter.prom.factory.class: org.apache.flink.metrics.prometheus.PrometheusReporterFactory
    # It would follow every round up and down.
    job.autoscaler.enabled: "false"
  podTemplate:
    spec:
      securityContext:
        fsGroup: 9999
      containers:
        - name: flink-main-container
          volumeMounts:
            - {name: state, mountPath: /opt/flink/state}
      volumes:
        # With the access mode ReadWriteMany.
        - name: state
          persistentVolumeClaim: {claimName: fashion-state}
  jobManager:
    replicas: 2
    resource: {memory: 1600m, cpu: 1}
  taskManager:
    resource: {memory: 2g, cpu: 1}
  job:
    jarURI: local:///opt/flink/job/target/job-0.1.0-SNAPSHOT-cluster.jar
    args: [--config, /opt/flink/deploy/federation.yaml, "--set=kafka.bootstrap-servers=kafka:9092"]
    parallelism: 2
    upgradeMode: savepoint
