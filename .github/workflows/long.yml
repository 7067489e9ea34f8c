name: long

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        # Every part of `./scripts/test long`.
        part: [exhaustive, old-kernels, "6.1", "6.12", "7.2", arm, vrrp, cluster, rules, jobs, diff, diff-cluster, outside, packages]
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The same container as in test.yml, but without a cache, so that the test kernels are Debian's current ones.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=4g
    env:
      LVS_TEST_STRICT: 1
      CARGO_PROFILE_DEV_DEBUG: 0
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get -q update
      - run: ./scripts/test long ${{ matrix.part }}
