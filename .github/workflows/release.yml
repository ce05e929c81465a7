# Publishes a release and deploys the dashboard to GitHub Pages when a version tag is pushed.
#
# Before the first release, change two repository settings. Otherwise the files are published, but the deployment fails.
#
# 1. Settings > Pages: set the source to "GitHub Actions".
# 2. Settings > Environments > github-pages: add a deployment rule for the tags `v*`. By default only the default branch
#    can deploy.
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
      - uses: actions/checkout@v7
      - name: Check that the tag matches the version
        run: grep -q "^version = \"${GITHUB_REF_NAME#v}\"$" Cargo.toml
      - name: Extract the release notes
        # Takes this version's section of the changelog and makes its relative links absolute.
        run: |
          files="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { keep = ($2 == version); next } keep' CHANGELOG.md |
            sed -E "s|\]\(([^):]+)\)|]($files/\1)|g" > "$RUNNER_TEMP/notes.md"
          if [ ! -s "$RUNNER_TEMP/notes.md" ]; then
            echo "CHANGELOG.md has no section for ${GITHUB_REF_NAME#v}" >&2
            exit 1
          fi
      - name: Rust
        run: |
          rustup toolchain install stable --profile minimal
          rustup default stable
      - run: cargo xtask dist
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/notes.md" target/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
      - run: mkdir target/page && tar xzf target/dist/rumormill-*-page.tar.gz -C target/page --strip-components 1
      - uses: actions/upload-pages-artifact@v5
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
        uses: actions/deploy-pages@v5
