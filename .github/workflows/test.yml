name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      # A fixed version, because each new compiler brings new lints.
      image: rust:1.95-bookworm
      # The tests create network namespaces. An executable /dev/shm keeps the memory of their guests off the disk.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=4g
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run
