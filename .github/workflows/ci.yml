name: ci
on:
  push: { branches: [main] }
  pull_request:
permissions:
  contents: read
jobs:
  # Together, these jobs have the steps of a plain `.ci/run`.
  all:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: lints, cache: lints, steps: format scripts lints fuzzers documentation }
          - { name: quick tests, cache: tests, steps: packages build kernel tests crates }
          - { name: slow tests 1, cache: tests, steps: packages build kernel slow_tests_1 }
          - { name: slow tests 2, cache: tests, steps: packages build kernel slow_tests_2 }
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # Debian 12 has the databases that the tests need. They run as root, create namespaces and mount.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --tmpfs /dev/shm:exec,size=4g
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Some tests create namespaces as an unprivileged user.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: actions/cache@v5
        with:
          path: |
            /usr/local/cargo/registry
            ~/.cache/chaos-ci
            target
          key: ci-bookworm-${{ matrix.cache }}-${{ hashFiles('Cargo.lock') }}
      - uses: actions/cache@v5
        if: matrix.cache == 'tests'
        with:
          path: ~/.cache/chaos
          key: kernel-bookworm-${{ hashFiles('backend/kernel/*') }}
      - run: .ci/run ${{ matrix.steps }}
  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        containerd-store: [false, true]
    steps:
      - uses: actions/checkout@v5
      - run: rustup default 1.100
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: select the image store
        env:
          CONFIGURATION: '{ "features": { "containerd-snapshotter": ${{ matrix.containerd-store }} } }'
        run: sudo tee /etc/docker/daemon.json <<<"$CONFIGURATION" && sudo systemctl restart docker
      - run: .ci/run docker
  workflows:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - uses: docker://rhysd/actionlint:1.7.7
