# Publishes a release and deploys the dashboard to GitHub Pages when a version tag is pushed. A tag with a suffix, such as
# `v0.4.0-rc.1`, publishes a prerelease and deploys nothing.
#
# pages.yml lists the repository settings that the deployment needs. If it fails, it can be repeated on its own.
name: Release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  advisories:
    uses: ./.github/workflows/advisories.yml

  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # As root on Debian, xtask installs the browser, the cross-compilers and the emulators. See system.yml for the options.
    container:
      # The lints need the Rust version that Cargo.toml declares.
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size 2g
    env:
      CARGO_INCREMENTAL: "0"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The latest release is built from the history.
          fetch-depth: 0
      # The checkout belongs to the runner's user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: cargo xtask verify-release

  make:
    needs: [ci, advisories, verify]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: grep -q "^version = \"${GITHUB_REF_NAME#v}\"$" Cargo.toml
      - name: Extract the release notes
        # Takes this version's section of the changelog and makes its relative links absolute. A prerelease uses the section
        # of the version that it precedes.
        run: |
          files="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
          version="${GITHUB_REF_NAME#v}"
          version="${version%%-*}"
          awk -v version="$version" '/^## / { keep = ($2 == version); next } keep' CHANGELOG.md |
            sed -E "s|\]\(([^):]+)\)|]($files/\1)|g" > "$RUNNER_TEMP/notes.md"
          if [ ! -s "$RUNNER_TEMP/notes.md" ]; then
            echo "CHANGELOG.md has no section for $version" >&2
            exit 1
          fi
      - name: Rust
        run: |
          rustup toolchain install stable --profile minimal
          rustup default stable
      - run: cargo xtask dist
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$PRERELEASE" --notes-file "$RUNNER_TEMP/notes.md" target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}

  page:
    needs: make
    if: ${{ !contains(github.ref_name, '-') }}
    permissions:
      contents: read
      pages: write
      id-token: write
    uses: ./.github/workflows/pages.yml
