# The image of Highwater. From the root of the project:
#
#   docker build -f docker/Dockerfile -t highwater .                    # on Debian, with a shell
#   docker build -f docker/Dockerfile -t highwater --target minimal .   # the binary and its libraries, nothing else
#
# It needs no BuildKit. Both images start without a shell and run as user 1000.

ARG BUILD_IMAGE=rust:1.95-bookworm
ARG BASE_IMAGE=debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
# A binary in the build context that is taken as it is. Without one it is compiled here, which takes some minutes.
ARG BINARY=
WORKDIR /src
COPY . .
RUN set -eu; \
    if [ -z "$BINARY" ]; then \
      cargo build --profile dist --locked -p highwater; \
      BINARY=target/dist/highwater; \
    fi; \
    install -D "$BINARY" /image/usr/bin/highwater
# Kafka's tools are names of the binary; it knows them itself.
RUN set -eu; \
    mkdir -p /image/etc/highwater /image/mnt/shared/config /data/highwater; \
    /image/usr/bin/highwater link-tools /image/opt/kafka/bin --to /usr/bin/highwater
# What the binary needs on an empty file system: its libraries, and how names are resolved.
RUN set -eu; \
    for library in $(ldd /image/usr/bin/highwater | grep -o '/[^ ]*'); do \
      install -D "$(readlink -f "$library")" "/minimal$library"; \
    done; \
    mkdir -p /minimal/etc; \
    mkdir -m 1777 /minimal/tmp; \
    echo 'hosts: files dns' >/minimal/etc/nsswitch.conf; \
    echo 'highwater:x:1000:1000::/var/lib/highwater:/nonexistent' >/minimal/etc/passwd; \
    echo 'highwater:x:1000:' >/minimal/etc/group

FROM scratch AS minimal
COPY --from=build /minimal/ /
COPY --from=build /image/ /
COPY --from=build --chown=1000:1000 /data/ /var/lib/
ENV PATH=/opt/kafka/bin:/usr/bin
USER 1000:1000
VOLUME /var/lib/highwater
EXPOSE 9092 9644
HEALTHCHECK --interval=5s --timeout=6s --start-period=60s --retries=3 CMD ["highwater", "health", "--container"]
ENTRYPOINT ["/usr/bin/highwater"]
CMD ["start", "--container"]

FROM ${BASE_IMAGE} AS debian
RUN groupadd --gid 1000 highwater && \
    useradd --uid 1000 --gid 1000 --home-dir /var/lib/highwater --no-create-home --shell /usr/sbin/nologin highwater
COPY --from=build /image/ /
COPY --from=build --chown=1000:1000 /data/ /var/lib/
ENV PATH=/opt/kafka/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
USER 1000:1000
VOLUME /var/lib/highwater
EXPOSE 9092 9644
HEALTHCHECK --interval=5s --timeout=6s --start-period=60s --retries=3 CMD ["highwater", "health", "--container"]
ENTRYPOINT ["/usr/bin/highwater"]
CMD ["start", "--container"]
