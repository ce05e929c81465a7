# Example configuration of a node. `rumormill run --print-config` lists all keys, and docs/reference/configuration.md describes them.

cluster: rumormill
listen: 127.0.0.1:7700

# To be reachable from other machines, a node needs the cluster key (`rumormill keygen`), a listen address and an
# advertised address. The systemd unit provides the key. Without the unit, set `key_file`.
# listen: 0.0.0.0:7700
# advertise: http://10.0.0.1:7700

# Any member can be a seed. Host names are resolved again while the node has no peers.
# join: [http://10.0.0.2:7700, http://nodes.example:7700]

# Under the systemd unit, the node keeps its data below /var/lib/rumormill, in one directory for each cluster and name.
# Changing `cluster` or `name` therefore selects another directory.

# Local services and their health checks. See docs/discover/services.md.
# services: [{name: shop, port: 8080, check: {http: "http://127.0.0.1:8080/healthz"}}]

# Serves DNS for names such as shop.service.rumormill.
# dns: 127.0.0.1:7753
