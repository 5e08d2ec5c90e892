# A cluster of three hosts as containers, for a trial. Their network is private and without TLS.
#   export GRIZZLY_TOKEN=$(openssl rand -hex 24)
#   docker compose -f packaging/compose.yaml up --build --detach
# The hosts answer at 127.0.0.1:8081, :8082 and :8083. Each finds its own name in --peers by its host name.
# Needs Docker 23 and Compose 2.
name: grizzly

x-host: &host
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  command: --insecure --peers host1,host2,host3
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    GRIZZLY_TOKEN: ${GRIZZLY_TOKEN:?set it to the first token of the cluster}
    GRIZZLY_SET_LOGGING_STDERR: "true"

services:
  host1:
    <<: *host
    hostname: host1
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["host1:/var/lib/grizzly"]
  host2:
    <<: *host
    hostname: host2
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["host2:/var/lib/grizzly"]
  host3:
    <<: *host
    hostname: host3
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["host3:/var/lib/grizzly"]

volumes:
  host1:
  host2:
  host3:
