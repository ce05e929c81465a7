# Builds a container image for a node from source:
#
#   docker build -f deploy/Dockerfile -t rumormill .
#   docker run --rm -v rumormill:/etc/rumormill rumormill keygen           # once per cluster
#   docker run --rm -v rumormill:/etc/rumormill -p 7700:7700 rumormill run --advertise http://THIS-HOST:7700
#
# Commands in the container use the node's key: docker exec CONTAINER rumormill members

FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --release --locked -p rumormill-node

FROM debian:bookworm-slim
COPY --from=build /src/target/release/rumormill /usr/local/bin/rumormill
# A new volume inherits the owner and permissions of this directory.
RUN install -d -o 65532 -g 65532 -m 700 /etc/rumormill
USER 65532:65532
ENV RUMORMILL_LISTEN=0.0.0.0:7700 RUMORMILL_KEY_FILE=/etc/rumormill/key
EXPOSE 7700
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=5s CMD ["rumormill", "status", "--json"]
ENTRYPOINT ["rumormill"]
CMD ["run"]
