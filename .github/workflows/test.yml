name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [lint, first, host, guests]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      # A fixed version, because each new compiler brings new lints.
      image: rust:1.95-bookworm
      # The tests create network namespaces. An executable /dev/shm keeps the memory of their guests off the disk.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=4g
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - uses: actions/cache@v5
        with:
          # The build directory also holds the test kernels and the tools of the lints.
          path: |
            /usr/local/cargo/registry
            target
          key: ${{ matrix.part }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/run', '.github/workflows/test.yml', 'scripts/lab/find-*') }}
      - run: .ci/run ${{ matrix.part }}
