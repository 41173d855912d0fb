# An image with the package that `make dist` builds. From the root of the repository:
#   docker build --file deploy/container/Dockerfile --tag atoll:0.2.0 .
FROM debian:12-slim
ARG TARGETARCH

# The user has a fixed id, so that volumes and the Helm chart can name it. curl is for health checks.
RUN --mount=type=bind,source=dist,target=/dist \
    groupadd --gid 10001 atoll \
    && useradd --uid 10001 --gid atoll --no-log-init --home-dir /var/lib/atoll --shell /usr/sbin/nologin atoll \
    && apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates curl /dist/atoll_*_"$TARGETARCH".deb \
    && rm -rf /var/lib/apt/lists/*

USER 10001:10001
EXPOSE 7400/tcp 7400/udp 7443/tcp 7490/tcp
ENTRYPOINT ["/usr/bin/atoll"]
CMD ["node", "--config", "/etc/atoll/node.yaml"]
