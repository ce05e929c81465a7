# Builds a container image for a node from source:
#
#   docker build -f deploy/Dockerfile -t rumormill .
#   docker run --rm -v rumormill:/etc/rumormill rumormill keygen           # once per cluster
#   docker run -v rumormill:/etc/rumormill -v data:/var/lib/rumormill -p 7700:7700 rumormill run --advertise http://THIS-HOST:7700
#
# Give each node its own volume for its data. Docker otherwise creates an anonymous one, which a new container does not find.
#
# A leaf needs no advertised address. Run `keygen` once on each leaf for its local key, and add its file to that volume:
#
#   docker run -v rumormill:/etc/rumormill -v data:/var/lib/rumormill -p 127.0.0.1:7700:7700 rumormill \
#     run --leaf /etc/rumormill/leaf
#
# Commands in the container use the node's key: docker exec CONTAINER rumormill members
#
# The health check does not see the flags of `run`. If you change the cluster name, the key file or `insecure`, use the
# environment variables: -e RUMORMILL_CLUSTER=NAME. If you change the port, also set RUMORMILL_URL.
#
# The image needs no init program, because a node that runs as PID 1 reaps orphaned processes.

FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --profile packaged --locked -p rumormill-node
RUN cargo xtask notices > LICENSE-THIRD-PARTY.txt

FROM debian:bookworm-slim
COPY --from=build /src/target/packaged/rumormill /usr/local/bin/rumormill
COPY --from=build /src/LICENSE-* /usr/share/doc/rumormill/
# HTTPS health checks need CA certificates, which the slim image lacks.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# A new volume inherits the owner and permissions of the directory at which it is mounted.
RUN install -d -o 65532 -g 65532 -m 700 /etc/rumormill /var/lib/rumormill
USER 65532:65532
# `[::]` accepts both IPv4 and IPv6, and also works if the kernel has no IPv6.
ENV RUMORMILL_LISTEN=[::]:7700 RUMORMILL_KEY_FILE=/etc/rumormill/key STATE_DIRECTORY=/var/lib/rumormill
VOLUME /var/lib/rumormill
EXPOSE 7700
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=5s CMD ["rumormill", "status", "--json"]
ENTRYPOINT ["rumormill"]
CMD ["run"]
