# A whole federation in containers: docker compose up --build
#
#   http://localhost:8081   Flink's web UI
#   http://localhost:3000   Grafana with the dashboard of our metrics
#   localhost:9092          the broker, for ./anabranch on the host
#
# The commands are those of README.md, "Run it on your cluster"; cluster-test runs them.
#
# Clients reach the broker and nothing else: they have a network of their own.
#
# The profile "study" is separate from all that: a server and three Python sites. See deploy/README.md.
name: anabranch

# One service builds each image, the first that needs it: topics, model and jobmanager.
x-flink: &flink
  image: anabranch/flink:0.6.0
  pull_policy: never
  environment:
    JOB_MANAGER_RPC_ADDRESS: jobmanager
    # Containers of this network may submit, and the host's port below leads here.
    FLINK_PROPERTIES: |
      rest.address: jobmanager
      rest.bind-address: 0.0.0.0

x-anabranch: &anabranch
  image: anabranch/anabranch:0.6.0
  pull_policy: never

x-client: &client
  <<: *anabranch
  restart: on-failure
  networks: [clients]
  depends_on:
    submit:
      condition: service_completed_successfully

x-site: &site
  image: anabranch/site:0.6.0
  pull_policy: never
  profiles: [study]
  init: true
  restart: unless-stopped

services:
  broker:
    image: apache/kafka:4.2.2
    ports:
      - "127.0.0.1:9092:9092"
    networks: [default, clients]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: CONTROLLER://:29093,CONTAINERS://:19092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://broker:19092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      # With one replica, only a sync makes an acknowledged record survive a power loss.
      KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: 1
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: 1
    volumes:
      - broker:/var/lib/kafka/data
    restart: unless-stopped
    healthcheck:
      test:
        - CMD-SHELL
        - /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092 >/dev/null
      interval: 10s
      timeout: 20s
      retries: 12
      start_period: 10s

  topics:
    image: anabranch/operator:0.6.0
    pull_policy: never
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: operator
    command:
      - ./anabranch
      - topics
      - create
      - --config
      - deploy/federation.yaml
      - --set=kafka.bootstrap-servers=broker:19092
    depends_on:
      broker:
        condition: service_healthy

  model:
    <<: *anabranch
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: anabranch
    command:
      - ./anabranch
      - model
      - init
      - --config
      - deploy/federation.yaml
      - --model
      - resnet
      - --model-setting
      - cuts=2,4,6
      - --if-absent
      - --set=kafka.bootstrap-servers=broker:19092
    depends_on:
      topics:
        condition: service_completed_successfully

  # Remembers the job while there is no JobManager.
  zookeeper:
    image: zookeeper:3.9.6
    environment:
      # Beside the snapshots: one volume has all.
      ZOO_DATA_LOG_DIR: /data
      # Hours after which what is no longer needed is deleted. By default it is kept for ever.
      ZOO_AUTOPURGE_PURGEINTERVAL: 24
    volumes:
      - zookeeper:/data
    restart: unless-stopped
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://localhost:8080/commands/ruok"]
      interval: 5s
      timeout: 5s
      retries: 24

  jobmanager:
    <<: *flink
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: flink
    command: [bin/jobmanager.sh, start-foreground]
    ports:
      - "127.0.0.1:8081:8081"
    volumes:
      - state:/opt/flink/state
    # One that died comes back and goes on with the job.
    restart: unless-stopped
    depends_on:
      zookeeper:
        condition: service_healthy
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://localhost:8081/overview"]
      interval: 5s
      timeout: 5s
      retries: 24

  taskmanager:
    <<: *flink
    command: [bin/taskmanager.sh, start-foreground]
    deploy:
      replicas: 2
    volumes:
      - state:/opt/flink/state
    restart: unless-stopped
    depends_on:
      jobmanager:
        condition: service_healthy
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://localhost:9249/metrics"]
      interval: 5s
      timeout: 5s
      retries: 24

  submit:
    <<: *flink
    # After another "up" the JobManager has the job already.
    command:
      - sh
      - -c
      - >-
        flink list | grep -q anabranch: ||
        flink run --detached --parallelism 2 job/target/anabranch-job.jar
        --config deploy/federation.yaml --set=kafka.bootstrap-servers=broker:19092
    depends_on:
      model:
        condition: service_completed_successfully
      taskmanager:
        condition: service_healthy

  client-1:
    <<: *client
    volumes:
      - client-1:/home/anabranch
    command:
      - ./anabranch
      - client
      - --config
      - deploy/federation.yaml
      - --id
      - client-1
      - --share
      - 1/4
      - --set=kafka.bootstrap-servers=broker:19092

  client-2:
    <<: *client
    volumes:
      - client-2:/home/anabranch
    command:
      - ./anabranch
      - client
      - --config
      - deploy/federation.yaml
      - --id
      - client-2
      - --share
      - 2/4
      - --set=kafka.bootstrap-servers=broker:19092

  client-3:
    <<: *client
    volumes:
      - client-3:/home/anabranch
    command:
      - ./anabranch
      - client
      - --config
      - deploy/federation.yaml
      - --id
      - client-3
      - --share
      - 3/4
      - --set=kafka.bootstrap-servers=broker:19092

  client-4:
    <<: *client
    volumes:
      - client-4:/home/anabranch
    command:
      - ./anabranch
      - client
      - --config
      - deploy/federation.yaml
      - --id
      - client-4
      - --share
      - 4/4
      - --set=kafka.bootstrap-servers=broker:19092

  prometheus:
    image: prom/prometheus:v3.5.0
    ports:
      - "127.0.0.1:9090:9090"
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
      - prometheus:/prometheus
    restart: unless-stopped
    healthcheck:
      test: [CMD, wget, -q, --spider, "http://localhost:9090/-/healthy"]
      interval: 10s
      timeout: 5s
      retries: 12

  grafana:
    image: grafana/grafana:12.1.1
    ports:
      - "127.0.0.1:3000:3000"
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/federation.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    restart: unless-stopped
    depends_on:
      prometheus:
        condition: service_healthy
    healthcheck:
      test: [CMD, wget, -q, --spider, "http://localhost:3000/api/health"]
      interval: 10s
      timeout: 5s
      retries: 12

  server:
    image: anabranch/serve:0.6.0
    pull_policy: never
    profiles: [study]
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: serve
    # The host's port leads to the dashboard, which requires the token in the server's output.
    command: [anabranch, serve, --address=server, --listen=0.0.0.0]
    ports:
      - "127.0.0.1:8090:8090"
    networks: [hospital-1, hospital-2, hospital-3]
    volumes:
      - server:/home/anabranch
      - ./deploy/study/study.yaml:/home/anabranch/study.yaml:ro
    init: true
    restart: unless-stopped
    stop_grace_period: 2m
    healthcheck:
      test: [CMD, anabranch, run, sites, --columns]
      interval: 1m
      start_period: 5m
      start_interval: 5s

  hospital-1:
    <<: *site
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: site
    networks: [hospital-1]
    volumes:
      - hospital-1:/home/anabranch
      - ./deploy/study/site.yaml:/home/anabranch/site.yaml:ro
      - ./deploy/study/hospital-1.csv:/data/train.csv:ro

  hospital-2:
    <<: *site
    networks: [hospital-2]
    volumes:
      - hospital-2:/home/anabranch
      - ./deploy/study/site.yaml:/home/anabranch/site.yaml:ro
      - ./deploy/study/hospital-2.csv:/data/train.csv:ro

  hospital-3:
    <<: *site
    networks: [hospital-3]
    volumes:
      - hospital-3:/home/anabranch
      - ./deploy/study/site.yaml:/home/anabranch/site.yaml:ro
      - ./deploy/study/hospital-3.csv:/data/train.csv:ro

networks:
  clients:
  hospital-1:
  hospital-2:
  hospital-3:

volumes:
  client-1:
  client-2:
  client-3:
  client-4:
  broker:
  zookeeper:
  state:
  prometheus:
  grafana:
  server:
  hospital-1:
  hospital-2:
  hospital-3:
