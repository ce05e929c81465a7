# Deploys the prebuilt dashboard in `crates/page/files` to GitHub Pages. It compiles nothing.
#
# Under Settings > Pages, set the source to "GitHub Actions". Then run this workflow from the Actions tab. A release runs it too,
# which needs a deployment rule for the tags `v*` under Settings > Environments > github-pages.
name: Pages
on:
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    concurrency: pages
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.publish.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Decompress the files
        run: |
          cp -r crates/page/files site
          find site -name '*.br' -exec brotli --decompress --rm {} +
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site
      - id: publish
        uses: actions/deploy-pages@v5
