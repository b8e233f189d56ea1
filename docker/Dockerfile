# The image of Highwater. From the root of the project:
#
#   docker build -f docker/Dockerfile -t highwater .                    # on Debian, with a shell
#   docker build -f docker/Dockerfile -t highwater --target minimal .   # the binary and its libraries, nothing else
#
# It needs no BuildKit. Both images start without a shell and run as user 1000.

ARG BUILD_IMAGE=rust:1.100-bookworm
ARG BASE_IMAGE=debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
# A binary in the build context that is taken as it is. Without one it is compiled here, which takes some minutes.
ARG BINARY=
# Cargo's profile. `release` builds within 4 GB of memory; `dist`, that of the released binaries, needs over 7 GB.
ARG PROFILE=release
# How many crates are compiled at once. By default, as many as the cores and the memory allow.
ARG JOBS=
# What `highwater --version` names; the build context has no repository.
ARG HIGHWATER_COMMIT=
WORKDIR /src
COPY . .
RUN set -eu; \
    if [ -z "$BINARY" ]; then \
      sh docker/compile "$PROFILE" "$JOBS"; \
      BINARY=target/$PROFILE/highwater; \
    fi; \
    install -D "$BINARY" /image/usr/bin/highwater; \
    install -D -m 644 -t /image/usr/share/doc/highwater LICENSE THIRD-PARTY-LICENSES.txt
# Kafka's tools, with and without .sh, where Apache's, Bitnami's and Confluent's images have them.
RUN set -eu; \
    chmod -R 755 docker/rootfs; \
    cd /image; \
    mkdir -p etc/highwater mnt/shared/config opt/bitnami/kafka; \
    usr/bin/highwater link-tools opt/kafka/bin --to /usr/lib/highwater/tool; \
    for tool in opt/kafka/bin/*.sh; do ln -sf /usr/lib/highwater/tool "${tool%.sh}"; done; \
    cp -P opt/kafka/bin/* usr/bin; \
    ln -s /opt/kafka/bin opt/bitnami/kafka/bin
# The public authorities, for the keys of an OAuth provider and for tools without a trust store.
RUN set -eu; \
    bundle=/etc/ssl/certs/ca-certificates.crt; \
    if [ -f $bundle ]; then \
      install -D -m 644 $bundle /image$bundle; \
      sh docker/copy-debian-notices /image /usr/share/ca-certificates/mozilla; \
    fi
# A new volume takes owner and mode from the directory it is mounted on. Group 0 is that of `--user 1001`.
RUN umask 002 && mkdir -p /data/lib/highwater /data/lib/kafka/data /data/root/bitnami/kafka/data \
      /data/tmp/kraft-combined-logs /data/tmp/kafka-logs
# What the binary needs on an empty file system: its libraries, and how names are resolved.
RUN set -eu; \
    for library in $(ldd /image/usr/bin/highwater | grep -o '/[^ ]*'); do \
      install -D "$(readlink -f "$library")" "/minimal$library"; \
      sh docker/copy-debian-notices /minimal "$library"; \
    done; \
    mkdir -p /minimal/etc /minimal/usr/lib/highwater; \
    ln -s /usr/bin/highwater /minimal/usr/lib/highwater/tool; \
    mkdir -m 1777 /minimal/tmp; \
    echo 'hosts: files dns' >/minimal/etc/nsswitch.conf; \
    echo 'highwater:x:1000:1000::/var/lib/highwater:/nonexistent' >/minimal/etc/passwd; \
    echo 'highwater:x:1000:' >/minimal/etc/group

FROM scratch AS minimal
COPY --from=build /minimal/ /
COPY --from=build /image/ /
COPY --from=build --chown=1000:0 /data/lib/ /var/lib/
COPY --from=build --chown=1000:0 /data/tmp/ /tmp/
COPY --from=build --chown=1000:0 /data/root/ /
ENV PATH=/opt/kafka/bin:/usr/bin
USER 1000:1000
VOLUME /var/lib/highwater
EXPOSE 9092 9644
HEALTHCHECK --interval=5s --timeout=6s --start-period=60s --retries=3 CMD ["highwater", "health", "--container"]
ENTRYPOINT ["/usr/bin/highwater", "entrypoint"]
CMD ["start", "--container"]

FROM ${BASE_IMAGE} AS debian
# Health checks call nc.
RUN command -v nc || { \
      apt-get update && apt-get install -y --no-install-recommends netcat-openbsd && rm -rf /var/lib/apt/lists/*; }
COPY --from=build /src/docker/rootfs/ /
# Set-ups for Confluent's image edit its scripts, and count on sh being bash.
RUN set -eu; \
    groupadd --gid 1000 highwater; \
    useradd --no-log-init --uid 1000 --gid 1000 --home-dir /var/lib/highwater --no-create-home --shell /usr/sbin/nologin highwater; \
    mkdir -p /etc/kafka/secrets /opt/kafka/config /opt/kafka/logs /var/log/kafka; \
    chown -R 1000:0 /etc/kafka /etc/confluent /opt/kafka/* /var/log/kafka; \
    chmod -R g+w /etc/kafka /etc/confluent /opt/kafka/* /var/log/kafka; \
    ln -s cub /usr/bin/ub; \
    ln -s /opt/bitnami/scripts/kafka/*.sh /; \
    ln -sf bash /bin/sh
COPY --from=build /image/ /
COPY --from=build --chown=1000:0 /data/lib/ /var/lib/
COPY --from=build --chown=1000:0 /data/tmp/ /tmp/
COPY --from=build --chown=1000:0 /data/root/ /
ENV PATH=/opt/kafka/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
USER 1000:1000
VOLUME /var/lib/highwater
EXPOSE 9092 9644
HEALTHCHECK --interval=5s --timeout=6s --start-period=60s --retries=3 CMD ["highwater", "health", "--container"]
ENTRYPOINT ["/usr/bin/highwater", "entrypoint"]
CMD ["start", "--container"]
