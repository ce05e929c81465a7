# A scenario with the actions that 0.8.0 has added, and with two that were conditions before. It has no link.
name: acts
nodes: 6
seed: 8
until_us: 12000000
acts:
  - {at_us: 0, act: growing-batches}
  - {at_us: 0, act: {shared-cpu: {message_us: 100, handshake_us: 1000}}}
  - {at_us: 0, act: {zones: {sizes: [2, 2], latency: {fixed: 20000}}}}
  - {at_us: 0, act: {zone-latency: {a: 0, b: 2, latency: {fixed: 70000}}}}
  - {at_us: 500000, act: {set: {node: 0, key: color, value: green}}}
  - {at_us: 1000000, act: {forget-links: {node: 1, peer: 2}}}
  - {at_us: 1500000, act: {mtu: {node: 3, bytes: 1400}}}
  - {at_us: 2000000, act: {cut-zone: {zone: 2}}}
  - {at_us: 2000000, act: {set: {node: 4, key: color, value: blue}}}
  - {at_us: 3000000, act: {halt: {node: 1}}}
  - {at_us: 4000000, act: heal}
  - {at_us: 5000000, act: {restart: {node: 1, data: true}}}
  - {at_us: 5000000, act: {mtu: {node: 3, bytes: 0}}}
