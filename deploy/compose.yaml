# A cluster of five nodes. Each has a volume for its data, advertises its service name and joins through the first two.
#
#   docker compose -f deploy/compose.yaml build
#   docker compose -f deploy/compose.yaml run --rm n1 keygen         # once, to create the cluster key
#   docker compose -f deploy/compose.yaml up -d
#   docker compose -f deploy/compose.yaml exec n1 rumormill dashboard --no-open
#
# The last command prints a single-use link to the first node's dashboard, valid for one minute. For another node, run it
# there and use that node's published port in the link: 7704 for n5.

x-node: &node
  image: rumormill
  restart: on-failure
  stop_grace_period: 10s

x-environment: &environment
  RUMORMILL_CLUSTER: compose
  RUMORMILL_DATA_DIR: /var/lib/rumormill
  RUMORMILL_JOIN: http://n1:7700,http://n2:7700

volumes:
  key:
  n1:
  n2:
  n3:
  n4:
  n5:

services:
  n1:
    <<: *node
    # Only one service builds the image, because concurrent builds of the same tag can fail.
    build: { context: .., dockerfile: deploy/Dockerfile }
    ports: ["127.0.0.1:7700:7700"]
    volumes: ["key:/etc/rumormill", "n1:/var/lib/rumormill"]
    environment: { <<: *environment, RUMORMILL_NAME: n1, RUMORMILL_ADVERTISE: "http://n1:7700" }
  n2:
    <<: *node
    ports: ["127.0.0.1:7701:7700"]
    volumes: ["key:/etc/rumormill", "n2:/var/lib/rumormill"]
    environment: { <<: *environment, RUMORMILL_NAME: n2, RUMORMILL_ADVERTISE: "http://n2:7700" }
  n3:
    <<: *node
    ports: ["127.0.0.1:7702:7700"]
    volumes: ["key:/etc/rumormill", "n3:/var/lib/rumormill"]
    environment: { <<: *environment, RUMORMILL_NAME: n3, RUMORMILL_ADVERTISE: "http://n3:7700" }
  n4:
    <<: *node
    ports: ["127.0.0.1:7703:7700"]
    volumes: ["key:/etc/rumormill", "n4:/var/lib/rumormill"]
    environment: { <<: *environment, RUMORMILL_NAME: n4, RUMORMILL_ADVERTISE: "http://n4:7700" }
  n5:
    <<: *node
    ports: ["127.0.0.1:7704:7700"]
    volumes: ["key:/etc/rumormill", "n5:/var/lib/rumormill"]
    environment: { <<: *environment, RUMORMILL_NAME: n5, RUMORMILL_ADVERTISE: "http://n5:7700" }
