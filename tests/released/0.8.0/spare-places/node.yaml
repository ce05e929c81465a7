services:
  - {name: taken, check: {command: [test, -f, taken.healthy], interval_ms: 1s}}
  - {name: freed, check: {command: [test, -f, freed.healthy], interval_ms: 1s}}
  - {name: repaired, check: {command: [test, -f, repaired.healthy], interval_ms: 1s}}
