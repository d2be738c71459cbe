name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    # The container has root's rights on its host, so use only runners that are discarded afterwards.
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # This is Debian 12 with Node.js 26. The tools install the other packages that they need.
      image: node:26-bookworm
      # The labs need namespaces, BPF and FUSE, and leave orphans that an init process must reap.
      options: --privileged --init
      volumes:
        # New loop devices appear only in the host's /dev.
        - /dev:/dev
        # This gives the tests' mirrors a real file system instead of the container's overlay.
        - /tmp
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of updates build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false

      - name: Give the checkout to root, so that git trusts it
        run: chown -R root:root .

      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          post-cleanup: none

      # Without the results of earlier runs, every run would choose the same long tests.
      - uses: actions/cache/restore@v6
        with:
          path: build/test-results.json
          key: test-results-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: test-results-

      - run: .ci/run

      - uses: actions/cache/save@v6
        if: ${{ !cancelled() }}
        with:
          path: build/test-results.json
          key: test-results-${{ github.run_id }}-${{ github.run_attempt }}
