# A scenario with every kind of condition. The simulator cannot save one, so this file has no link.
name: conditions
nodes: 5
seed: 7
until_us: 12000000
acts:
  - {at_us: 500000, act: {set: {node: 0, key: pool, value: stable}}}
  - {at_us: 2000000, act: {set: {node: 3, key: color, value: green}}}
  - {at_us: 6000000, act: {set: {node: 4, key: color, value: blue}}}
conditions:
  - {at_us: 0, condition: growing-batches}
  - {at_us: 0, condition: {shared-cpu: {message_us: 100, handshake_us: 1000}}}
  - {at_us: 0, condition: {rollout: {deploy: {nodes: [0, 1], key: pool, command_us: 10000, check_us: 200000}}}}
  - {at_us: 1000000, condition: {nat: {nodes: [3, 4]}}}
  - {at_us: 1000000, condition: {outbound-only: {node: 4}}}
  - {at_us: 1500000, condition: {heartbeat: {node: 4, interval_us: 2000000}}}
  - {at_us: 2000000, condition: {uplink: {node: 3, down_bytes_per_s: 20000, up_bytes_per_s: 10000}}}
  - {at_us: 3000000, condition: {rollout: {start: {node: 0, key: pool, value: staged, waves: "1,100%", soak_us: 500000, deadline_us: 8000000}}}}
  - {at_us: 5000000, condition: {forget-mappings: {node: 3}}}
  - {at_us: 7000000, condition: {public: {node: 3}}}
