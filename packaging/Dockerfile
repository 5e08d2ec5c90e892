# One host of a cluster. From the top of the sources:
#   docker build -f packaging/Dockerfile -t grizzly .
# The container's arguments are options of `grizzly-supervisor run`; compose.yaml has those of three hosts.
# The image also runs the proxy, with `--entrypoint grizzly-proxy --no-healthcheck`, or as in proxy-sidecar.yaml.
ARG RELEASE=trixie

FROM debian:${RELEASE} AS build
# Without Debian's source package of SQLite: --build-arg SQLITE_SOURCE=FILE, where FILE is among the sources.
ARG SQLITE_SOURCE
COPY . /source
RUN /source/scripts/build-deb.sh --out /package ${SQLITE_SOURCE:+--sqlite-source "/source/$SQLITE_SOURCE"}

FROM debian:${RELEASE}
# Kubernetes can verify that a user is not root only by its number. The two standalone packages keep systemd out of the
# image. The CA certificates are for object storage and webhooks, librdkafka is for sinks, and tzdata for time zones.
# Debian 13 has names such as Asia/Calcutta in tzdata-legacy. The pattern matches nothing on Debian 12, which needs none.
# There the name is virtual, because the package recommends it.
RUN --mount=from=build,target=/build \
    groupadd --system --gid 999 grizzly && \
    useradd --system --uid 999 --gid 999 --home-dir /var/lib/grizzly --shell /usr/sbin/nologin grizzly && \
    /build/source/packaging/install-package.sh /build/package/grizzly_*.deb \
        systemd-standalone-sysusers systemd-standalone-tmpfiles ca-certificates librdkafka1 tzdata \
        '?exact-name(tzdata-legacy) !?virtual' && \
    rm -r /var/lib/apt/lists/*
USER 999:999
VOLUME /var/lib/grizzly /var/log/grizzly
EXPOSE 8080
HEALTHCHECK CMD ["grizzly-supervisor", "status", "--data-dir", "/var/lib/grizzly"]
ENTRYPOINT ["grizzly-supervisor", "run", "--data-dir", "/var/lib/grizzly"]
