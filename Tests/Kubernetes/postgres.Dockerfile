# PostgreSQL as Debian ships it, for a pod without root.
FROM debian:12-slim
RUN mkdir /etc/postgresql-common \
    && echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.conf \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends -o Dpkg::Options::=--force-confold postgresql-15 \
    && useradd --uid 1000 database
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin
