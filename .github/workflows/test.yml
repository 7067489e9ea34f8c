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
    timeout-minutes: 45
    container:
      image: rust:1-bookworm
      # The tests create network namespaces, and User-mode Linux needs ptrace and an executable /dev/shm.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=4g
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run
