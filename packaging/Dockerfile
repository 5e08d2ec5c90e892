# One host of a cluster. From the top of the sources:
#   docker build -f packaging/Dockerfile -t grizzly .
# The container's arguments are options of `grizzly-supervisor run`; compose.yaml has those of three hosts.
ARG RELEASE=trixie

FROM debian:${RELEASE} AS build
COPY . /source
RUN /source/scripts/build-deb.sh --out /package

FROM debian:${RELEASE}
RUN --mount=from=build,target=/build \
    /build/source/packaging/install-package.sh /build/package/grizzly_*.deb && rm -r /var/lib/apt/lists/*
USER grizzly
VOLUME /var/lib/grizzly /var/log/grizzly
EXPOSE 8080
HEALTHCHECK CMD ["grizzly-supervisor", "status", "--data-dir", "/var/lib/grizzly"]
ENTRYPOINT ["grizzly-supervisor", "run", "--data-dir", "/var/lib/grizzly"]
