# Pushing a tag such as v0.2.0 creates a draft release with archives and packages, and publishes the
# container image.
#
# The image is published only if IMAGE is set. The following repository settings apply:
#   variable IMAGE            image name, including the registry, such as registry.example/team/vegadb
#   variable REGISTRY_USER    defaults to the user who pushed the tag
#   secret REGISTRY_PASSWORD  defaults to the workflow's token
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  binaries:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # GoReleaser reads the tags
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # a release must not reuse build output from other workflows
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run
      - run: make release
      - name: Create a draft release
        working-directory: dist/release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "VegaDB ${GITHUB_REF_NAME#v}" \
            --notes-file notes.md SHA256SUMS ./*.tar.gz ./*.tgz ./*.zip ./*.deb ./*.rpm ./*.cdx.json

  image:
    needs: binaries
    if: vars.IMAGE != ''
    runs-on: ubuntu-latest
    timeout-minutes: 120
    permissions:
      contents: read
      packages: write
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v5
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
      - name: Build and publish the image
        run: |
          docker buildx build --platform linux/amd64,linux/arm64 --build-arg COMMIT="$(git rev-parse HEAD)" \
            --tag "$IMAGE:${GITHUB_REF_NAME#v}" --tag "$IMAGE:latest" --push .
