name: nightly
on:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  campaign:
    runs-on: ubuntu-24.04
    timeout-minutes: 70
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cargo/registry
            target
          key: nightly-${{ runner.os }}-${{ hashFiles('Cargo.lock') }}
      - run: cargo build --locked --release
      - uses: actions/cache/restore@v5
        with:
          path: state
          key: nightly-state-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nightly-state-
      # Each night starts at another seed; each shard runs a part of the seeds.
      - name: campaign
        env:
          NIGHT: ${{ github.run_number }}
          SHARD: ${{ matrix.shard }}
        run: |
          ./target/release/chaos run workloads/raft-kv.yaml workloads/bully.yaml workloads/gfs-lease.yaml \
            --budget 40m --seed "$((NIGHT * 1000000))" --shard "$SHARD/4" --state state \
            --out "shards/$SHARD" --junit "junit-$SHARD.xml"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: |
            shards
            junit-*.xml
  protocols:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: raft-scenarios, command: run raft -n 20 }
          - { name: raft-mutants, command: mutants raft --sim -n 10000 --bases 3 }
          - { name: bully-mutants, command: mutants bully --sim -n 10000 --bases 3 }
          - { name: gfs-lease-mutants, command: mutants gfs-lease --sim -n 10000 --bases 3 }
    steps:
      - uses: actions/checkout@v5
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: cargo run --locked --release -- ${{ matrix.command }} --out nightly
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: ${{ matrix.name }}
          path: nightly
  long-tests:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      # Compares the checker with the definition of linearizability on many random histories of each model.
      - run: CHAOS_TEST_FACTOR=10 cargo test --locked --release -p chaos-checker --test main
      - run: CHAOS_TEST_FACTOR=10 cargo test --locked --test cli ties
  api:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/cache@v5
        with:
          path: ~/.cache/chaos-ci
          key: semver-checks-${{ hashFiles('.ci/api') }}
      # cargo-semver-checks reads the rustdoc JSON of certain versions of Rust only.
      - run: rustup default 1.100
      - run: .ci/run api
  slow-tests:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        steps: [nightly_tests, ordinary_path fast_path, clusters]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --tmpfs /dev/shm:exec,size=4g
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: mamba-org/setup-micromamba@v3
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: actions/cache@v5
        with:
          path: ~/.cache/chaos
          key: kernel-bookworm-${{ hashFiles('backend/kernel/*') }}
      - run: .ci/run packages kernel ${{ matrix.steps }}
  installation:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run installation
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/setup kernel
      - run: .ci/release
  known-bugs:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # Many of the bugs are in the packages of Debian 12.
    container:
      image: rust:1.100-bookworm
      options: --cap-add SYS_PTRACE --security-opt seccomp=unconfined --tmpfs /dev/shm:exec,size=4g
    strategy:
      fail-fast: false
      matrix:
        bugs: [known, found]
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache@v5
        with:
          path: ~/.cache/chaos
          key: hunt-${{ matrix.bugs }}-${{ hashFiles('backend/kernel/*', 'benches/hunt/with', 'benches/hunt/*.toml') }}
      - run: apt-get update && xargs -a benches/hunt/packages apt-get install -y --no-install-recommends
      - run: .ci/run kernel
      - run: cargo build --locked --release
      - run: benches/hunt/known.py --bugs "benches/hunt/$BUGS.toml" --chaos target/release/chaos >> "$GITHUB_STEP_SUMMARY"
        env:
          BUGS: ${{ matrix.bugs }}
      # Debian has no MongoDB, so `cargo test` does not cover this example.
      - if: ${{ !cancelled() && matrix.bugs == 'known' }}
        run: benches/hunt/with mongodb-8.3.7 target/release/chaos run examples/databases/mongo.yaml -n 1
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: ${{ matrix.bugs }}-bugs
          path: reports
  report:
    runs-on: ubuntu-24.04
    needs: campaign
    if: always()
    steps:
      - uses: actions/checkout@v5
      - uses: actions/cache/restore@v5
        with:
          path: |
            ~/.cargo/registry
            target
          key: nightly-${{ runner.os }}-${{ hashFiles('Cargo.lock') }}
      - run: cargo build --locked --release
      - uses: actions/download-artifact@v7
        with:
          path: parts
          pattern: shard-*
      - uses: actions/cache/restore@v5
        with:
          path: state
          key: nightly-state-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nightly-state-
      # A violation already fails its shard's job, so this one only merges.
      - name: merge
        run: |
          code=0
          ./target/release/chaos merge parts/*/shards/* --out reports --state state \
            --junit junit.xml --keep-regressions || code=$?
          [ "$code" -le 2 ] || exit "$code"
      - uses: actions/cache/save@v5
        with:
          path: state
          key: nightly-state-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: report
          # regressions.jsonl exists if a run failed: commit it, and later campaigns try that seed first.
          path: |
            reports
            junit.xml
            state
            workloads/regressions.jsonl
