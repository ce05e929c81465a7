# The configuration of one node. `rumormill run --print-config` shows every key; docs/configuration.md says what each is.

cluster: rumormill
listen: 127.0.0.1:7700

# A node that others on the network are to reach needs the cluster's key (`rumormill keygen`), listens on all addresses and says
# which one is its own. The service hands it the key; elsewhere `key_file` names the file.
# listen: 0.0.0.0:7700
# advertise: http://10.0.0.1:7700

# Any member will do; a name is looked up again while the node is alone.
# join: [http://10.0.0.2:7700, http://nodes.example:7700]

# Without this a cluster whose nodes all stop starts empty. The service may write nowhere else.
# data_dir: /var/lib/rumormill

# What runs beside this node, and how the node checks it: docs/services.md.
# services: [{name: shop, port: 8080, check: {http: "http://127.0.0.1:8080/healthz"}}]

# Answers for shop.service.rumormill.
# dns: 127.0.0.1:7753
