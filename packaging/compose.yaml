# A cluster of three hosts as containers, for a trial. Their network is private and without TLS.
#   export GRIZZLY_TOKEN=$(openssl rand -hex 24)
#   docker compose -f packaging/compose.yaml up --build --detach
# The hosts answer at 127.0.0.1:8081, :8082 and :8083. Members are known by their IP addresses, so these are fixed.
# host1 makes the cluster only if all three volumes are empty. Needs Docker 23 and Compose 2.
name: grizzly

x-host: &host
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  init: true
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    GRIZZLY_TOKEN: ${GRIZZLY_TOKEN:?set it to the first token of the cluster}

services:
  host1:
    <<: *host
    command: --insecure --bind 172.30.77.11 --join 172.30.77.11:8080,172.30.77.12:8080,172.30.77.13:8080 --bootstrap
    networks: {cluster: {ipv4_address: 172.30.77.11}}
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["host1:/var/lib/grizzly"]
  host2:
    <<: *host
    command: --insecure --bind 172.30.77.12 --join 172.30.77.11:8080,172.30.77.12:8080,172.30.77.13:8080
    networks: {cluster: {ipv4_address: 172.30.77.12}}
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["host2:/var/lib/grizzly"]
  host3:
    <<: *host
    command: --insecure --bind 172.30.77.13 --join 172.30.77.11:8080,172.30.77.12:8080,172.30.77.13:8080
    networks: {cluster: {ipv4_address: 172.30.77.13}}
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["host3:/var/lib/grizzly"]

networks:
  cluster:
    ipam:
      config:
        - subnet: 172.30.77.0/24

volumes:
  host1:
  host2:
  host3:
