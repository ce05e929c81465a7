name: Release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version
        run: grep -q "^version = \"${GITHUB_REF_NAME#v}\"$" Cargo.toml
      - name: Rust
        run: |
          rustup toolchain install stable --profile minimal
          rustup default stable
      - run: cargo xtask dist
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file CHANGELOG.md target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
      - run: mkdir target/page && tar xzf target/dist/rumormill-*-page.tar.gz -C target/page --strip-components 1
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/page

  page:
    needs: make
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.publish.outputs.page_url }}
    steps:
      - id: publish
        uses: actions/deploy-pages@v4
