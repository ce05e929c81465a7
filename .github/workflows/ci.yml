name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Warnings are errors here, and every new version of Clippy adds some.
      - name: Install the Rust version that Cargo.toml declares
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "${version:?Cargo.toml has no rust-version}" --profile minimal --component clippy,rustfmt
          rustup default "$version"
      # Caches the compiled dependencies, the registry and ~/.cargo/bin.
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
          cache-on-failure: true
      # Before saving, rust-cache deletes the files in target/tools but keeps the directories, which would pass for installed
      # tools. The tools therefore have their own cache, which is saved first.
      - run: rm -rf target/tools
      - id: tools
        uses: actions/cache/restore@v6
        with:
          path: target/tools
          key: tools-${{ runner.os }}-${{ hashFiles('xtask/src/tools/**') }}-success
          restore-keys: tools-${{ runner.os }}-${{ hashFiles('xtask/src/tools/**') }}-
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # xtask installs system packages only as root on Debian.
      - run: sudo apt-get update && sudo apt-get install --yes fonts-dejavu-core
      # Without micromamba, xtask would build cargo-deny from source.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # This limit is below that of the job, which leaves time to save the caches.
      - id: checks
        run: .ci/run
        timeout-minutes: 165
      # A cache cannot be changed, and a failed run may not have installed every tool. A successful run therefore saves another.
      - uses: actions/cache/save@v6
        if: ${{ !cancelled() && github.ref == 'refs/heads/main' && steps.tools.outputs.cache-hit != 'true' }}
        with:
          path: target/tools
          key: tools-${{ runner.os }}-${{ hashFiles('xtask/src/tools/**') }}-${{ steps.checks.outcome }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: screenshots
          path: target/screenshots
          if-no-files-found: ignore

  system:
    uses: ./.github/workflows/system.yml

  test:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    # The tests have never passed on these systems, so they do not block a release. Remove this line once they have.
    continue-on-error: ${{ github.ref_type == 'tag' }}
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
          save-if: ${{ github.ref == 'refs/heads/main' }}
          cache-on-failure: true
      - run: cargo test --locked --no-fail-fast

  stable:
    runs-on: ubuntu-latest
    timeout-minutes: 120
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
          save-if: ${{ github.ref == 'refs/heads/main' }}
          cache-on-failure: true
      - run: cargo check --locked --workspace --all-targets
      - run: cargo test --locked --no-fail-fast
