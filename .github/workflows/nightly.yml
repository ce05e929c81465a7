# Runs the tests that take too long for every push: endurance tests at their full size, fresh seeds, 100 nodes in a release
# build, the dashboard's release build with its size limits, and the tests of the engine and of determinism under WASI.
name: Nightly
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      RUMORMILL_NIGHTLY: "1"
    strategy:
      fail-fast: false
      matrix:
        group: [native, heavy, simulations, others, browser, hundred, swarm, wasm, wasm-core]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Rust
        run: |
          rustup toolchain install stable --profile minimal
          rustup default stable
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.group }}
          cache-on-failure: true
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # xtask installs system packages only as root on Debian.
      - run: sudo apt-get update && sudo apt-get install --yes fonts-dejavu-core
      # rust-cache keeps empty directories here, which would pass for installed tools.
      - run: rm -rf target/tools
      - run: cargo xtask test ${{ matrix.group }}

  advisories:
    uses: ./.github/workflows/advisories.yml

  system:
    uses: ./.github/workflows/system.yml
    with:
      nightly: true
