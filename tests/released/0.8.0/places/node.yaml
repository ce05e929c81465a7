services:
  - {name: passed, check: {command: ['true'], interval_ms: 1s}}
  - {name: stalled, check: {command: ['true'], interval_ms: 1s}}
  - {name: resumed, check: {command: ['true'], interval_ms: 1s}}
