# Publishes the packages and the image of a tag. infra/release/README.md has the set-up.
# This workflow has never run. See "What has been run" in infra/README.md.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # This job runs the install scripts of dependencies, so it gets no permission to publish.
  pack:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm run package
        env:
          STRANDLINE_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
      - name: Check that the tag has the version of both packages
        run: ls release/strandline{,-outbox}-"${GITHUB_REF_NAME#v}".tgz && git diff --exit-code
      - uses: actions/upload-artifact@v4
        with:
          name: tarballs
          path: release/*.tgz

  # The image goes first: it can be pushed again after a failure, but npm accepts each version only once.
  image:
    needs: [ci, pack]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
      - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_ENV"
      # Each platform runs the whole build, because the compiler of configs has a native binary.
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: names
        uses: docker/metadata-action@v5
        with:
          images: ${{ env.IMAGE }}
          tags: type=semver,pattern={{version}}
      - id: push
        uses: docker/build-push-action@v6
        with:
          context: .
          file: infra/container/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          provenance: mode=max
          tags: ${{ steps.names.outputs.tags }}
          labels: ${{ steps.names.outputs.labels }}
      - uses: actions/attest-build-provenance@v2
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
      - name: Name the image in the Kubernetes manifest
        run: sed "s|ghcr.io/OWNER/REPOSITORY|$IMAGE|" infra/kubernetes/strandline.yaml > kubernetes.yaml
      - uses: actions/upload-artifact@v4
        with:
          name: kubernetes
          path: kubernetes.yaml

  npm:
    needs: image
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
    # A job for each package, so that a failed one can be run again alone.
    strategy:
      fail-fast: false
      matrix:
        package: [strandline, strandline-outbox]
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: tarballs
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # npm trusts this workflow, so it needs no token. A maintainer approves the staged version.
      - run: npm stage publish "./$PACKAGE-${GITHUB_REF_NAME#v}.tgz" --provenance --access public --tag "$CHANNEL"
        env:
          PACKAGE: ${{ matrix.package }}
          CHANNEL: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
