# vega-server, vega-client and vega-router as static binaries in an otherwise empty image, run by a user without rights.
# No image is published: build it in a clone.
#
#   docker build -t vegadb .
#   docker run -p 127.0.0.1:8342:8342 -v vega-data:/data vegadb
#
# Inside a container the server has to listen on all addresses, which it refuses without users unless told so. The
# command below tells it so, because what is reachable is decided by -p. Publish the port beyond the host only with
# --users-file (and TLS).
#
# Health and metrics are reachable only inside the container. To publish them, add
# -e VEGA_ADMIN_ADDR=0.0.0.0:8343 -p 127.0.0.1:8343:8343.
#
# Ports: 8342 applications, 8343 health and metrics, 8344 other nodes, 8345 clients for Redis Cluster; the router's: 8350 applications, 8351 health and metrics.
# If 8345 is published under another name or number, add -e VEGA_ADVERTISE_REDIS_CLUSTER_ADDR=HOST:PORT.
#
# The node of a cluster listens for its peers on all addresses too, and has to say by which ones clients and peers reach
# it; settings can be variables. Three of them on a network of their own, reachable within it:
#
#   docker network create vega
#   openssl rand -hex 32 > cluster.secret && chmod 444 cluster.secret    # by which they know each other
#   for n in 1 2 3; do
#     docker run -d --name vega$n --hostname vega$n --network vega -v vega-data$n:/data --stop-timeout 20 \
#       -v "$PWD/cluster.secret:/cluster.secret:ro" -e VEGA_CLUSTER_SECRET_FILE=/cluster.secret \
#       -e VEGA_PEER_ADDR=0.0.0.0:8344 -e VEGA_ADVERTISE_ADDR=vega$n:8342 -e VEGA_ADVERTISE_PEER_ADDR=vega$n:8344 \
#       -e VEGA_ADVERTISE_REDIS_CLUSTER_ADDR=vega$n:8345 -e VEGA_JOIN=vega1:8344,vega2:8344,vega3:8344 vegadb
#   done
#   docker exec vega1 vega-client cluster status --wait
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
 && go build -trimpath -ldflags="$flags" -o /out/vega-router ./cmd/router \
 && mkdir /out/data

FROM scratch
COPY --from=build /out/vega-server /out/vega-client /out/vega-router /usr/local/bin/
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
VOLUME /data
EXPOSE 8342 8343 8344 8345 8350 8351
# The node hands over what it leads and flushes within shutdown-timeout, 10 s: give it as long (--stop-timeout 20).
STOPSIGNAL SIGTERM
# It reads VEGA_ADMIN_ADDR, but not the flags of the server. A start can read a lot of data: until then the container is "starting".
HEALTHCHECK --interval=10s --timeout=6s --start-period=10m CMD ["/usr/local/bin/vega-server", "health"]
ENTRYPOINT ["/usr/local/bin/vega-server"]
CMD ["--addr", "0.0.0.0:8342", "--data-dir", "/data", "--allow-no-auth"]
