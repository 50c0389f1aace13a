# Runs .ci/run on Debian 12. The tests make network namespaces, load eBPF programs and boot systemd, so the container is privileged.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.head_ref || github.sha }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests put overlays on these directories, which must not be on the container's own overlay.
      options: --privileged --init --volume /tmp --volume /var/cache/tests
    env:
      XDG_CACHE_HOME: /var/cache/tests
    steps:
      - run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make python3 python3-venv
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
