name: chaos
description: Test a distributed system with faults, and annotate what fails
inputs:
  workload:
    description: Workload files, folders or patterns
    required: true
  args:
    description: More arguments for `chaos run`, such as `-n 500 --tests 'pytest tests/e2e'`
    default: ""
  state:
    description: The name of the cache that remembers earlier campaigns of these workloads. A pull request only reads it. "" turns it off.
    default: main
outputs:
  state:
    description: The folder of the state, whose index.html shows all nights
    value: ${{ runner.temp }}/${{ steps.state.outputs.key }}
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
    - name: name the state
      id: state
      if: inputs.state != ''
      shell: bash
      env:
        NAME: ${{ inputs.state }} ${{ inputs.workload }}
      run: |
        echo "key=chaos-state-$(printf %s "$NAME" | sha256sum | cut -c-16)" >>"$GITHUB_OUTPUT"
        case $GITHUB_EVENT_NAME in
          pull_request* | merge_group) echo flag=--read-state ;;
          *) echo flag=--state ;;
        esac >>"$GITHUB_OUTPUT"
    - uses: actions/cache/restore@v5
      if: inputs.state != ''
      with:
        path: ${{ runner.temp }}/${{ steps.state.outputs.key }}
        key: ${{ steps.state.outputs.key }}-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: ${{ steps.state.outputs.key }}-
    - name: run
      shell: bash
      env:
        STATE_FLAG: ${{ steps.state.outputs.flag }}
        STATE_KEY: ${{ steps.state.outputs.key }}
        WORKLOAD: ${{ inputs.workload }}
        ARGS: ${{ inputs.args }}
      # Both inputs can be several words. shlex splits them as a shell does, and executes nothing in them.
      run: |
        python3 -I -c 'import os, shlex; [print(word, end="\0") for word in shlex.split(os.environ["ARGS"].replace("\\\n", ""))]' >"$RUNNER_TEMP/chaos-args"
        mapfile -d '' args <"$RUNNER_TEMP/chaos-args"
        # A cancellation signals only the step's own process.
        exec chaos run $WORKLOAD ${STATE_FLAG:+"$STATE_FLAG" "$RUNNER_TEMP/$STATE_KEY"} "${args[@]}"
    # A night with a violation must be remembered too.
    - uses: actions/cache/save@v5
      if: always() && steps.state.outputs.flag == '--state'
      with:
        path: ${{ runner.temp }}/${{ steps.state.outputs.key }}
        key: ${{ steps.state.outputs.key }}-${{ github.run_id }}-${{ github.run_attempt }}
