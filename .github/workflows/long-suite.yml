# This workflow has never run. See "What has been run" in infra/README.md.
name: Long suite

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      parts:
        description: Parts to run, separated by spaces. Empty runs all.
        type: string
      seed:
        description: The seed of a run to repeat. Empty draws a new one.
        type: string

permissions:
  contents: read

jobs:
  long-suite:
    runs-on: ubuntu-24.04
    # The suite can take two hours on two cores, without the downloads. Its time on a GitHub runner is unknown.
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        # An empty value means the default server.
        include:
          - { postgres: '19', redis: 'redis:8' }
          - { postgres: '', redis: 'valkey:9' }
          - { postgres: '', redis: '' }
    # The version matrix takes MariaDB from Debian's packages. `--init` reaps the processes that tests kill, and
    # Chromium needs more shared memory than Docker's default. The tests of the image and of process 1 create namespaces,
    # which takes `--privileged`.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size=2g
    steps:
      # Some tests build earlier releases from the history.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      # The container runs as root and the runner's user owns the checkout, so git would refuse it. Some tests replace HOME.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # The tests download the servers themselves, with micromamba, apt and Maven.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v5
        with:
          go-version: '1.27'
      - name: Install Maven and npm
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends debian-archive-keyring maven
          npm install --global "$(node --print 'require("./package.json").packageManager')"
      - uses: google-github-actions/setup-gcloud@v2
        with:
          install_components: pubsub-emulator
      - name: Run the long suite
        shell: bash
        env:
          PARTS: ${{ inputs.parts }}
          STRANDLINE_TEST_SEED: ${{ inputs.seed }}
          STRANDLINE_TEST_POSTGRES_VERSION: ${{ matrix.postgres }}
          STRANDLINE_TEST_REDIS_VERSION: ${{ matrix.redis }}
          STRANDLINE_TEST_REQUIRE: all
        run: |
          read -ra parts <<< "$PARTS"
          npm run test:full -- "${parts[@]}"
