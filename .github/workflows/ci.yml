# This workflow has never run. See "What has been run" in infra/README.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    # .ci/run may take 40 minutes. The rest is for the set-up and a slow runner.
    timeout-minutes: 55
    # See long-suite.yml for why the job runs in this container, with these options.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size=2g
    steps:
      - uses: actions/checkout@v4
      # The container runs as root and the runner's user owns the checkout, so git would refuse it. Some tests replace HOME.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven and npm
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends debian-archive-keyring maven
          npm install --global "$(node --print 'require("./package.json").packageManager')"
      - run: bash .ci/run

  # The real image, which the tests only imitate. A release waits for it, and so pushes no image that cannot start.
  image:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux/amd64, runner: ubuntu-24.04 }
          - { platform: linux/arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - run: docker build --platform ${{ matrix.platform }} --file infra/container/Dockerfile --tag strandline .
      - name: Start the command as the entry point and by its name
        run: |
          docker run --rm --read-only strandline run --help
          docker run --rm --read-only --entrypoint strandline strandline --version

  # The servers in containers, through testcontainers. It runs on the runner itself, which has a Docker engine.
  testcontainers:
    # It checks how the tests get their servers, so a release does not wait for it.
    if: github.ref_type != 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    env:
      STRANDLINE_TEST_SERVERS: docker
      STRANDLINE_TEST_REQUIRE: all
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm install --global "$(node --print 'require("./package.json").packageManager')"
      - run: npm test
      - name: Start, pause, kill and restart the servers
        if: ${{ !cancelled() }}
        run: npm test -- servers/test/{postgres,mysql,redis}.test.ts kit/test/kafka-fixture
      - name: Relay to the Pub/Sub emulator
        if: ${{ !cancelled() }}
        run: |
          docker pull gcr.io/google.com/cloudsdktool/google-cloud-cli:emulators
          npm test -- conformance/relay-pubsub
