name: platforms
on:
  push: { branches: [main] }
  pull_request:
  schedule: [{ cron: "17 2 * * *" }]
permissions:
  contents: read
jobs:
  portable:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: rustup default 1.100
      - run: .ci/run portable
      - uses: actions/upload-artifact@v6
        with:
          name: trace-hashes
          path: target/trace-hashes.txt
  arm64:
    needs: portable
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: macos-15, target: aarch64-apple-darwin }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
    name: ${{ matrix.target }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with: { name: trace-hashes }
      - run: rustup default 1.100
      # As a user builds it: with the backend on Linux, and without it on macOS.
      - run: cargo build --locked
      - run: .ci/trace-hashes target/debug/chaos | diff trace-hashes.txt -
      - run: cargo test --locked --no-default-features
