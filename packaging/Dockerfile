# An image with keel-server, keel-backup and keel-store. From the root of the source tree:
#
#     docker build -t keel -f packaging/Dockerfile .
#     docker run -d --name keel --read-only -v keel-data:/var/lib/keel -p 127.0.0.1:6379:6379 keel
#
# Arguments behind the image's name go to keel-server. Without arguments, the server answers every client that reaches the
# port. With arguments, add `--requirepass` or `--protected-mode no`: otherwise it answers only clients inside the container.
FROM debian:12-slim AS build
WORKDIR /keel
# A layer of its own: it is made again only when the list of needs changes.
COPY tools/lib.sh tools/
RUN bash -euc 'source tools/lib.sh; ensure required "${BUILD_NEEDS[@]}" "${BACKUP_NEEDS[@]}" "${STORE_NEEDS[@]}" \
    "dpkg-shlibdeps | has_program dpkg-shlibdeps | dpkg-dev"'
COPY . .
RUN mkdir /packages && for option in "" --backup --store; do mv "$(tools/package $option)" /packages/ || exit; done

FROM debian:12-slim
# A fixed id, so that a volume can be prepared for it.
RUN groupadd --system --gid 999 keel && useradd --system --uid 999 --gid keel --home-dir /var/lib/keel --no-create-home keel
RUN --mount=type=bind,from=build,source=/packages,target=/tmp/packages \
    apt-get update && apt-get install -y --no-install-recommends /tmp/packages/*.deb ca-certificates redis-tools iproute2 && \
    rm -rf /var/lib/apt/lists/*
USER 999:999
WORKDIR /var/lib/keel
VOLUME /var/lib/keel
EXPOSE 6379
COPY packaging/healthcheck /usr/local/bin/keel-healthcheck
HEALTHCHECK --interval=10s --timeout=9s --start-period=60s CMD ["keel-healthcheck"]
ENTRYPOINT ["keel-server"]
CMD ["--protected-mode", "no", "--maxmemory", "auto"]
