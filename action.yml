name: chaos
description: Test a distributed system with faults, and annotate what fails
inputs:
  workload:
    description: Workload files, folders or patterns
    required: true
  args:
    description: More arguments for `chaos run`, such as `-n 500 --tests 'pytest tests/e2e'`
    default: ""
runs:
  using: composite
  steps:
    - name: install
      shell: bash
      env:
        # In a composite action the variables GITHUB_ACTION_REPOSITORY and GITHUB_ACTION_REF are empty.
        REPOSITORY: ${{ github.action_repository }}
        REF: ${{ github.action_ref }}
      run: |
        case $REF in
          v*.*.*) release=download/$REF ;;
          *) release=latest/download ;;
        esac
        # A commit gets the release of its own version.
        if [[ $REF =~ ^[0-9a-fA-F]{40}$ ]]; then
          release=download/v$(sed -n '/^version = /{s/.*"\(.*\)"/\1/p;q}' "$GITHUB_ACTION_PATH/Cargo.toml")
        fi
        mkdir -p "$RUNNER_TEMP/chaos"
        curl --fail --silent --show-error --location --retry 3 \
          "$GITHUB_SERVER_URL/$REPOSITORY/releases/$release/chaos-linux-$(uname -m).tar.gz" |
          tar --extract --gzip --directory "$RUNNER_TEMP/chaos"
        echo "$RUNNER_TEMP/chaos/bin" >>"$GITHUB_PATH"
    # Without namespaces, `chaos` uses loopback addresses and says so.
    - name: allow namespaces
      shell: bash
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 || true
    - name: run
      shell: bash
      env:
        WORKLOAD: ${{ inputs.workload }}
        ARGS: ${{ inputs.args }}
      # Both inputs can be several words. shlex splits them as a shell does, and executes nothing in them.
      run: |
        python3 -I -c 'import os, shlex; [print(word, end="\0") for word in shlex.split(os.environ["ARGS"].replace("\\\n", ""))]' >"$RUNNER_TEMP/chaos-args"
        mapfile -d '' args <"$RUNNER_TEMP/chaos-args"
        # A cancellation signals only the step's own process.
        exec chaos run $WORKLOAD "${args[@]}"
