# VegaDB's container image. It replaces the images of Redis and Valkey: the same port, volume, program names and arguments.
# No image is published, so build it in a clone:
#
#   docker build -t vegadb .
#   docker run -p 127.0.0.1:6379:6379 -v vega-data:/data vegadb --requirepass secret
#
# packaging/compose.yaml runs one node, and packaging/compose-cluster.yaml runs three.
#
# As in Redis's image, clients need no password until you set one, so publish the port beyond the host only with a
# password. Nodes of a cluster always need a shared secret or certificates.
#
# Ports: 6379 applications, 6382 clients for Redis Cluster, 8343 health and metrics, 8344 other nodes; the router has 8350
# and 8351. To reach 8343 from outside the container, add -e VEGA_ADMIN_ADDR=0.0.0.0:8343. If 6382 is published under
# another name or number, add -e VEGA_ADVERTISE_REDIS_CLUSTER_ADDR=HOST:PORT. A standalone node opens 6382 only with
# -e VEGA_REDIS_CLUSTER_ADDR=auto.
#
# docs/decisions/0113-container-image.md explains the design, and `make test-container` tests it.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The repository is not in the build's context: --build-arg COMMIT="$(git rev-parse HEAD)" names the commit.
ARG COMMIT=
RUN export CGO_ENABLED=0 flags="-s -w -X github.com/prakashpandey/vegadb/internal/base/version.commit=$COMMIT" \
 && go build -trimpath -ldflags="$flags" -pgo packaging/vega-server.pgo -o /out/vega-server ./cmd/server \
 && go build -trimpath -ldflags="$flags" -o /out/vega-client ./cmd/client \
 && go build -trimpath -ldflags="$flags" -o /out/vega-router ./cmd/router

FROM debian:trixie-slim
# The users have the names and the id that they have in the images of Redis and Valkey.
# Health checks need valkey-cli or nc, and backups to S3 need the CA certificates.
# sh is bash, because `sh -c "redis-server …"` must replace the shell with the server, or the server would not get SIGTERM.
# Any user may write to a new volume, so that --user works with every id.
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

# Variables rank below flags and a redis.conf, so arguments add to these defaults.
# VEGA_PROTECTED_MODE also makes the server check for the variables and volumes of other images.
ENV VEGA_ADDR=0.0.0.0:6379 VEGA_DATA_DIR=/data VEGA_PROTECTED_MODE=no
VOLUME /data
WORKDIR /data
# Only this port, because reverse proxies and `docker run -P` use every exposed one.
EXPOSE 6379
# The node hands over what it leads and flushes within shutdown-timeout, 10 s: give it longer (--stop-timeout 20).
STOPSIGNAL SIGTERM
# It reads VEGA_ADMIN_ADDR, but not the flags of the server. A start can read a lot of data: until then the container is "starting".
HEALTHCHECK --interval=10s --timeout=6s --start-period=10m CMD ["vega-server", "health"]
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]
