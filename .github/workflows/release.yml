name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      HOMEPAGE: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v6
      - run: ./packaging/release-notes "$GITHUB_REF_NAME"
      - run: MAINTAINER=$(git log -1 --format='%cn <%ce>') ./scripts/package
      - uses: actions/upload-artifact@v6
        with: {name: packages, path: target/package/lvs-tools*}

  reproduce:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: ./packaging/reproduce

  image:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: {name: packages, path: target/package}
      - run: sudo ./packaging/image
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.runner }}
          path: target/package/*-image-*

  publish:
    needs: [image, reproduce]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with: {path: target/package, merge-multiple: true}
      - run: ./packaging/checksums
      - run: ./packaging/release-notes "$GITHUB_REF_NAME" >target/notes.md
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file target/notes.md target/package/*
        env:
          GH_TOKEN: ${{ github.token }}
