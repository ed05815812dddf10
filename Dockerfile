# Builds VegaDB's container image, a drop-in replacement for the Redis and Valkey images. It uses
# the same port, volume, command names and arguments. No image is published, so build it from a
# clone of the repository:
#
#   docker build -t vegadb .
#   docker run -p 127.0.0.1:6379:6379 -v vega-data:/data vegadb --requirepass secret
#
# packaging/compose.yaml runs one node, and packaging/compose-cluster.yaml runs three.
#
# As in the Redis image, clients do not need a password until you set one. Do not publish the port
# outside the host without a password. Cluster nodes always authenticate each other with a shared
# secret or certificates.
#
# The server uses port 6379 for applications, 6382 for Redis Cluster clients, 8343 for health checks
# and metrics, and 8344 for other nodes. The router uses ports 8350 and 8351.
#
# To reach port 8343 from outside the container, add -e VEGA_ADMIN_ADDR=0.0.0.0:8343. If you publish
# port 6382 under a different host name or port number, add -e
# VEGA_ADVERTISE_REDIS_CLUSTER_ADDR=HOST:PORT. A standalone node listens on port 6382 only if you
# add -e VEGA_REDIS_CLUSTER_ADDR=auto.
#
# docs/design/deployment.md explains the design, and `make test-container` tests it.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The build context does not include .git. To record the commit in the binaries, pass --build-arg
# COMMIT="$(git rev-parse HEAD)".
ARG COMMIT=
RUN export CGO_ENABLED=0 flags="-s -w -X github.com/prakashpandey/vegadb/internal/base/version.commit=$COMMIT" \
 && go build -trimpath -ldflags="$flags" -tags grpcnotrace -pgo packaging/vega-server.pgo -o /out/vega-server ./cmd/server \
 && go build -trimpath -ldflags="$flags" -o /out/vega-client ./cmd/client \
 && go build -trimpath -ldflags="$flags" -o /out/vega-router ./cmd/router

FROM debian:trixie-slim
# The redis and valkey users have the same names and ID as in the Redis and Valkey images. The
# packages provide valkey-cli and nc for health checks, and CA certificates for backups to S3.
#
# /bin/sh is linked to bash because `sh -c "redis-server …"` must replace the shell process with the
# server. Otherwise the server would not receive SIGTERM.
#
# A new volume is world-writable, so that --user works with any user ID.
RUN groupadd --system --gid 999 redis && useradd --system --uid 999 --gid redis --home-dir /data redis \
 && groupadd --system --non-unique --gid 999 valkey && useradd --system --non-unique --uid 999 --gid valkey --home-dir /data valkey \
 && apt-get update && apt-get install -y --no-install-recommends ca-certificates netcat-openbsd valkey-tools \
 && rm -rf /var/lib/apt/lists/* \
 && ln -sf bash /bin/sh \
 && install -d -o redis -g redis -m 1777 /data
COPY --from=build /out/vega-server /out/vega-router /usr/local/libexec/
COPY --from=build /out/vega-client /usr/local/bin/
COPY packaging/container/ /usr/local/bin/
RUN cd /usr/local && chmod 755 bin/*.sh \
 && for name in vega-server redis-server valkey-server vega-router; do ln -s drop-root.sh bin/$name; done \
 && for name in redis valkey; do ln -s vega-server libexec/$name-server && ln -s /usr/bin/valkey-cli bin/$name-cli; done

# Flags and redis.conf take precedence over environment variables, so arguments can extend or
# override these defaults. Setting VEGA_PROTECTED_MODE also makes the server check for variables and
# volumes that are meant for other images.
#
# Like Redis, redis-server stores its data in the working directory, unless VEGADB_IMAGE_VOLUME
# already holds data. Use --dir or VEGA_DATA_DIR to choose a directory.
ENV VEGA_ADDR=0.0.0.0:6379 VEGADB_IMAGE_VOLUME=/data VEGA_PROTECTED_MODE=no
VOLUME /data
WORKDIR /data
# Expose only the client port, because reverse proxies and `docker run -P` use every exposed port.
EXPOSE 6379
# On SIGTERM, the node transfers leadership and flushes its log within shutdown-timeout (10 s). Give
# the container longer than that to stop, for example with --stop-timeout 20.
STOPSIGNAL SIGTERM
# The health check reads VEGA_ADMIN_ADDR but cannot see the server's flags. A Compose file's own
# health check inherits these options, so a start period would hide its failures. Instead, each
# attempt waits while the server loads its data, and three attempts allow about ten minutes.
HEALTHCHECK --interval=10s --timeout=200s CMD ["vega-server", "health", "--wait", "190s"]
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]
