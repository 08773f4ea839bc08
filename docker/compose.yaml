# Three brokers that are one cluster. From the root of the checkout:
#
#     docker compose -f docker/compose.yaml up --build --wait
#     docker compose -f docker/compose.yaml --profile monitoring up --build --wait
#     LOGRAFT_TIERED=true docker compose -f docker/compose.yaml --profile tiered up --build --wait
#
#     clients on the host         127.0.0.1:19092,127.0.0.1:29092,127.0.0.1:39092
#     clients in containers       lograft-1:9092,lograft-2:9092,lograft-3:9092
#     console, API and registry   http://127.0.0.1:18081, or http://lograft-1:8081 in containers
#     Prometheus and Grafana      http://127.0.0.1:9090 and http://127.0.0.1:3000
#     S3, for tiered storage      http://127.0.0.1:8333, with the bucket lograft
#
# Nothing here authenticates, so ports are published on loopback only. For Kafka clients on a trusted network, set
# LOGRAFT_BIND to the address to publish on, and LOGRAFT_HOST to the name under which they reach it.
x-broker: &broker
  build:
    context: ..
    dockerfile: docker/Dockerfile
  restart: unless-stopped
  # A broker transfers its leaderships and flushes within 10 s.
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  depends_on:
    s3: { condition: service_healthy, required: false }

x-s3-keys: &s3-keys
  AWS_ACCESS_KEY_ID: lograft
  AWS_SECRET_ACCESS_KEY: not-a-secret

x-settings: &settings
  <<: *s3-keys
  LOGRAFT_CONTROLLER_QUORUM_VOTERS: 1@lograft-1:9093,2@lograft-2:9093,3@lograft-3:9093
  # Set it after the first start to the id in `lograft cluster status`, so that brokers with empty volumes never create a new cluster.
  LOGRAFT_LOGRAFT_CLUSTER_ID: ${LOGRAFT_LOGRAFT_CLUSTER_ID:-}
  LOGRAFT_LISTENERS: PLAINTEXT://:9092,HOST://:9094
  LOGRAFT_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  LOGRAFT_DEFAULT_REPLICATION_FACTOR: 3
  LOGRAFT_MIN_INSYNC_REPLICAS: 2
  # The port for other brokers is not published. Before it leaves this network, set LOGRAFT_LOGRAFT_PEER_SECRET_FILE instead.
  LOGRAFT_LOGRAFT_PEER_ALLOW_ANONYMOUS: 'true'
  LOGRAFT_LOGRAFT_HTTP_ALLOW_ANONYMOUS: 'true'
  LOGRAFT_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: ${LOGRAFT_TIERED:-false}
  LOGRAFT_LOGRAFT_REMOTE_URL: s3://lograft
  LOGRAFT_LOGRAFT_REMOTE_ENDPOINT: http://s3:8333

services:
  lograft-1:
    <<: *broker
    hostname: lograft-1
    environment:
      <<: *settings
      LOGRAFT_NODE_ID: 1
      LOGRAFT_ADVERTISED_LISTENERS: PLAINTEXT://lograft-1:9092,HOST://${LOGRAFT_HOST:-127.0.0.1}:19092
    ports: ['${LOGRAFT_BIND:-127.0.0.1}:19092:9094', '127.0.0.1:18081:8081']
    volumes: ['lograft-1:/data']
  lograft-2:
    <<: *broker
    hostname: lograft-2
    environment:
      <<: *settings
      LOGRAFT_NODE_ID: 2
      LOGRAFT_ADVERTISED_LISTENERS: PLAINTEXT://lograft-2:9092,HOST://${LOGRAFT_HOST:-127.0.0.1}:29092
    ports: ['${LOGRAFT_BIND:-127.0.0.1}:29092:9094', '127.0.0.1:28081:8081']
    volumes: ['lograft-2:/data']
  lograft-3:
    <<: *broker
    hostname: lograft-3
    environment:
      <<: *settings
      LOGRAFT_NODE_ID: 3
      LOGRAFT_ADVERTISED_LISTENERS: PLAINTEXT://lograft-3:9092,HOST://${LOGRAFT_HOST:-127.0.0.1}:39092
    ports: ['${LOGRAFT_BIND:-127.0.0.1}:39092:9094', '127.0.0.1:38081:8081']
    volumes: ['lograft-3:/data']

  s3:
    profiles: [tiered]
    image: chrislusf/seaweedfs:4.18
    restart: unless-stopped
    entrypoint: [weed]
    # Only the S3 port checks keys, so the other parts of SeaweedFS stay on the container's loopback.
    command: [server, -s3, -dir=/data, -ip=127.0.0.1, -s3.ip.bind=0.0.0.0, -volume.max=0, -master.volumeSizeLimitMB=1024, -master.telemetry=false]
    environment: *s3-keys
    healthcheck:
      # It also creates the bucket, without which a broker does not start.
      test: [CMD-SHELL, 'echo s3.bucket.list | weed shell | grep -qw lograft || { echo s3.bucket.create -name lograft | weed shell; exit 1; }']
      interval: 3s
      start_period: 60s
    ports: ['127.0.0.1:8333:8333']
    volumes: ['s3:/data']

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports: ['127.0.0.1:9090:9090']
    volumes:
      - ./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/lograft.json
    ports: ['127.0.0.1:3000:3000']
    volumes:
      - ./monitoring/grafana-datasource.yml:/etc/grafana/provisioning/datasources/lograft.yml:ro
      - ./monitoring/grafana-provider.yml:/etc/grafana/provisioning/dashboards/lograft.yml:ro
      - ./monitoring/grafana-dashboard.json:/etc/grafana/dashboards/lograft.json:ro

volumes:
  lograft-1:
  lograft-2:
  lograft-3:
  s3:
  prometheus:
