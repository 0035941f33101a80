<?xml version="1.0" encoding="UTF-8"?>
<!-- Standard output belongs to what is said to people; what goes wrong inside is said on standard error. -->
<Configuration status="WARN">
  <Appenders>
    <Console name="stderr" target="SYSTEM_ERR">
      <PatternLayout pattern="%d{HH:mm:ss.SSS} %-5p %c{1} - %m%n%xEx"/>
    </Console>
  </Appenders>
  <Loggers>
    <!-- Warns whenever a reader asks for the end of a partition that it has not assigned. -->
    <Logger name="org.apache.kafka.clients.consumer.internals.OffsetFetcherUtils" level="ERROR"/>
    <!-- It repeats every failed attempt to connect; the command says it once, when it gives up. -->
    <Logger name="org.apache.kafka.clients.NetworkClient" level="ERROR"/>
    <!-- Flink registers some of its own and of Kafka's metrics twice, and says so at every checkpoint. -->
    <Logger name="org.apache.flink.metrics.MetricGroup" level="ERROR"/>
    <!-- A checkpoint that meets the end of the model source is tried again; failures in a row end the job. -->
    <Logger name="org.apache.flink.runtime.checkpoint.CheckpointFailureManager" level="ERROR"/>
    <!-- The task that fails logs the same exception. -->
    <Logger name="org.apache.flink.streaming.api.operators.BackendRestorerProcedure" level="ERROR"/>
    <!-- What is missing here is not wanted: delegation tokens, a log file in the web UI. -->
    <Logger name="org.apache.flink.runtime.security.token" level="ERROR"/>
    <Logger name="org.apache.flink.runtime.webmonitor.WebMonitorUtils" level="ERROR"/>
    <!-- The broker warns of its own first start. -->
    <Logger name="org.apache.kafka.controller.QuorumController" level="ERROR"/>
    <Logger name="kafka.server.DefaultAutoTopicCreationManager" level="ERROR"/>
    <!-- On a busy machine the broker misses its own heartbeats; the next one mends that. -->
    <Logger name="org.apache.kafka.controller.ReplicationControlManager" level="OFF"/>
    <!-- Logs an error for every controller event that takes over two seconds, even if it succeeds. -->
    <Logger name="org.apache.kafka.controller.EventPerformanceMonitor" level="OFF"/>
    <!-- Warns of a limit that is not set. -->
    <Logger name="org.apache.flink.shaded.zookeeper3" level="ERROR"/>
    <!-- A cluster that ends warns of what it had still meant to do. -->
    <Logger name="org.apache.flink.runtime.rpc.RpcEndpoint$MainThreadExecutor" level="ERROR"/>
    <Logger name="org.apache.flink.runtime.rpc.RpcEndpoint" level="ERROR"/>
    <!-- Cancelling a job interrupts partition discovery. A real failure is reported as a restart of the job. -->
    <Logger name="org.apache.flink.runtime.source.coordinator.SourceCoordinatorContext" level="WARN">
      <RegexFilter regex="Exception while handling result from async call.*" onMatch="DENY" onMismatch="NEUTRAL"/>
    </Logger>
    <!-- A shared job has no checkpoints, and so no offsets to commit. -->
    <Logger name="org.apache.flink.connector.kafka.source.KafkaSourceBuilder" level="ERROR"/>
    <Logger name="org.apache.flink.connector.kafka.source.reader.KafkaSourceReader" level="WARN">
      <RegexFilter regex="Offset commit on checkpoint is disabled.*" onMatch="DENY" onMismatch="NEUTRAL"/>
    </Logger>
    <!-- Every restore repeats the last commit, whose pooled id has been reused since. If the transaction
         was really aborted, the job detects that and publishes its contents again. -->
    <Logger name="org.apache.flink.connector.kafka.sink.internal.KafkaCommitter" level="WARN">
      <RegexFilter regex="(?s)Unable to commit transaction .* already fenced.*" onMatch="DENY" onMismatch="NEUTRAL"/>
    </Logger>
    <!-- Deleting a topic renames the indexes of its empty segments, which were never created. -->
    <Logger name="org.apache.kafka.common.utils.Utils" level="WARN">
      <RegexFilter regex="Failed atomic move of .*-delete/\d+\.(time)?index to .*" onMatch="DENY" onMismatch="NEUTRAL"/>
    </Logger>
    <!-- A restarted broker briefly gives up its partitions, and loads the offsets again once it leads them. -->
    <Logger name="org.apache.kafka.coordinator.common.runtime.CoordinatorRuntime" level="WARN">
      <RegexFilter regex=".*Failed to load metadata from .* is no longer the leader.*" onMatch="DENY" onMismatch="NEUTRAL"/>
    </Logger>
    <Root level="WARN">
      <AppenderRef ref="stderr"/>
    </Root>
  </Loggers>
</Configuration>
