#!/bin/bash
# Runs campaigns on the cluster around it, and checks their results. `chaos` must be in PATH.
#
#     tests/slurm/cluster.sh tests/clusters/cases.sh modes budget
#     tests/kubernetes/cluster.sh tests/clusters/cases.sh nightly
#
# Each case is a function, and has its own directory. On Kubernetes it also has its own namespace and image, and an
# account with only the Role of the manual.
set -euo pipefail
repository=$(realpath "$(dirname "$0")/../..")
work=${KUBERNETES_TEST:-$SLURM_TEST}/cases
export NO_COLOR=1 CHAOS_DATES_FROM=2036-01-02

has_pods() { [ -n "${KUBERNETES_TEST:-}" ]; }
k() { kubectl --namespace "$space" "$@"; }
edit() { sed -i "$1" job.yaml; }
restrict() { ! has_pods || k label namespace "$space" pod-security.kubernetes.io/enforce=restricted; }
fail() { cat "$log" && echo "FAILED: $space: $1" && exit 1; }
says() { tr -s ' \n' ' ' <"$log" | grep -F -- "$1" >/dev/null || fail "expected \`$1\`"; }
seeds() { cat reports/*/runs.jsonl 2>/dev/null | python3 -c 'import json, sys; [print(json.loads(line)["seed"]) for line in sys.stdin]'; }
has_seeds() { [ "$(seeds | sort -n)" = "$(seq "$1")" ] || fail "expected each of $1 seeds once"; }
has_run() { grep -qs . reports/*/runs.jsonl; }
jobs_left() { if has_pods; then k get jobs --output name; else squeue --noheader; fi; }
is_idle() { [ -z "$(jobs_left)" ]; }
pod() { k get pods --field-selector status.phase=Running --output 'jsonpath={.items[*].metadata.name}' | cut -d' ' -f1; }
has_no_pod() { [ -z "$(pod)" ]; }

await() {
    local limit=$((SECONDS + 300))
    until "$@"; do
        [ "$SECONDS" -lt "$limit" ] || fail "\`$*\` never held"
        sleep 0.5
    done
}

launch() {
    chaos "$@" </dev/null &>"$log" &
    campaign=$!
}

start() {
    rm -rf reports
    launch run "$@" --seed 1 --shards "${shards:-1}" "${on[@]}" --on-args "$args"
}

exits() {
    local code=0
    wait "$campaign" || code=$?
    [ "$code" -eq "$1" ] || fail "expected the exit code $1, found $code"
}

# run CODE ARGUMENT...
run() {
    start "${@:2}"
    exits "$1"
    await is_idle
}

evict() {
    if has_pods; then
        victim=$(pod)
        k create --raw "/api/v1/namespaces/$space/pods/$victim/eviction" -f - \
            <<<"{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$victim\"}}"
    else
        scancel --name chaos
    fi
}

prepare() {
    space=${1//_/-} log=$work/$1.log on=(--on slurm) args=
    mkdir -p "$work/$1"
    cd "$work/$1"
    echo '{ target: raft, nodes: 3, duration: 300ms, faults: [], recovery: 5m }' >raft.yaml
    echo '{ target: raft, nodes: 3, duration: 300ms, faults: [], invariants: [{ name: slow, check: sleep 1 }] }' >slow.yaml
    echo "{ target: { run: sh node.sh, leader: 'leads in term (\d+)' }, nodes: 2, duration: 1s, faults: [], checks: [election-safety] }" >own.yaml
    echo '. ./lead.sh; exec sleep 1000' >node.sh
    echo "echo leads in term \$CHAOS_NUMBER" >lead.sh
    has_pods || return 0
    on=(--on kubernetes --template job.yaml) args="--namespace=$space --user=tester" image=$KUBERNETES_TEST/images/$space
    mkdir -p "$image/bin"
    cp node.sh lead.sh "$image"
    ln "$work/chaos" "$image/bin"
    chaos schema kubernetes | sed "s,image: .*,image: $space," >job.yaml
    k create namespace "$space"
    sed -n '/^apiVersion: rbac/,/^```/p' "$repository/docs/guides/CLUSTERS.md" | sed '$d' | k create -f -
    k create rolebinding chaos --role chaos --user tester
}

# The image has no kernel, and in the end an older version of a file that no command names.
case_modes() {
    run 0 own.yaml -n 1
    says 'in network namespaces'
    restrict
    echo 'echo leads in term 1' >lead.sh
    run 1 own.yaml --exact -n 1 --no-shrink
    says election-safety
}

case_raft() {
    shards=2 run 0 "$repository/workloads/raft-kv.yaml" -n 100
    has_seeds 100
}

case_readme() {
    restrict
    cp "$repository"/examples/raft/raft.* .
    shards=2 run 1 raft.yaml --exact --until-fail -j 1
    says 'it reproduces deterministically'
    local found
    found=$(sed -n 's/^ *verify  chaos replay \([^ ]*\).*/\1/p' "$log" | sed -n 1p)
    launch replay "$found" --exact && exits 1
    launch replay "$found" --exact --verify && exits 1
    sed -i '/elif command.startswith("GET")/,+1d' raft.py
    launch replay "$found" --exact --verify && exits 0
    says fixed
}

# The job has neither the Compose file, nor its variable, nor a source of images.
case_compose() {
    "$repository/tests/docker/image.sh" image.tar
    local -x IMAGE=chaos-conformance
    cat >compose.yaml <<'END'
services:
  web: { image: "${IMAGE:?}", command: httpd -f -p 80 -h /site, expose: [80], volumes: [./lead.sh:/site/page:ro] }
  sidecar: { image: "${IMAGE:?}", command: sleep 1000, network_mode: "service:web", healthcheck: { test: wget -qO- 127.0.0.1/page } }
END
    echo '{ target: { compose: compose.yaml }, duration: 2s, allow_warnings: [no-effect] }' >project.yaml
    run 0 project.yaml --images image.tar -n 1
    restrict
    run 0 project.yaml --images image.tar -n 2 --exact
}

# The second job starts with the deadline of the first.
case_budget() {
    start slow.yaml --sim -j 1 --budget 20s
    await has_run
    sleep 8
    evict
    exits 0
    [ "$(seeds | wc -l)" -le 20 ] || fail "more runs of a second than the budget has seconds"
}

case_signals() {
    start slow.yaml --sim -j 1 -n 20
    await has_run
    kill -TERM "$campaign"
    exits 130
    await is_idle
    launch run --resume reports/*
    await eval '! is_idle'
    kill -KILL "$campaign"
    await is_idle
    launch run --resume reports/* && exits 0
    has_seeds 20
}

# The submitting machine is gone, and ten minutes have passed.
case_lease() {
    start slow.yaml --sim -j 1 --until-fail
    await has_run
    kill -STOP "$campaign"
    kill -KILL "$(pgrep --parent "$campaign")" "$campaign"
    if has_pods; then
        await expire "$KUBERNETES_TEST/pods/$(pod)/campaign/lease" has_no_pod
    else
        await expire reports/*/lease is_idle
    fi
}

expire() { echo 0 >"$1" && "$2"; }

case_partition() {
    args=--partition=none run 69 raft.yaml --sim
    says 'Invalid partition name'
    scontrol create PartitionName=short Nodes=node1 MaxTime=1
    args='--partition=short --time=60' run 69 raft.yaml --sim
    says PartitionTimeLimit
}

# wrap PROGRAM LINE: the line runs before each call of the program.
wrap() {
    mkdir -p wrappers
    printf '#!/bin/sh\n%s\nexec %s "$@"\n' "$2" "$(command -v "$1")" >"wrappers/$1"
    chmod +x "wrappers/$1"
}

# The first submission meets a busy cluster. The site has a banner with numbers, and the user has a filter.
case_busy() {
    if has_pods; then
        wrap kubectl 'case "$*" in *--filename=-*) ! mkdir once 2>/dev/null || { echo "(Conflict)" >&2; exit 1; } ;;
            *jobs,pods*) ! mkdir polled 2>/dev/null || { echo TLS handshake timeout >&2; exit 1; } esac'
    else
        wrap sbatch 'echo Welcome; ! mkdir once 2>/dev/null || { echo Socket timed out >&2; exit 1; }'
        sed -i 's/^exec \(.*\)/echo 4000; \1 \&\& echo 5000/' wrappers/sbatch
    fi
    PATH=$PWD/wrappers:$PATH SQUEUE_NAMES=other run 0 slow.yaml --sim -j 1 -n 5
    says 'trying again'
    has_seeds 5
    ! grep -q 'lost its job' "$log" || fail "a running job counted as lost"
}

# Slurm accepts a job although its submission times out. Unless it is cancelled, it waits for an hour.
case_stray() {
    wrap sbatch "! mkdir once 2>/dev/null || { $(command -v sbatch) --begin=now+3600 \"\$@\"; echo Socket timed out >&2; exit 1; }"
    PATH=$PWD/wrappers:$PATH run 0 slow.yaml --sim -j 1 -n 2
}

# The evicted pod goes on beside its successor.
case_overlap() {
    edit 's/^          resources:/          lifecycle: { preStop: { sleep: { seconds: 25 } } }\n&/'
    start slow.yaml --sim -j 2 -n 32
    await has_run
    evict
    exits 0
    has_seeds 32
}

case_silent() {
    start slow.yaml --sim -j 1 -n 12
    await has_run
    touch "$KUBERNETES_TEST/silent-$(pod)"
    exits 0
    has_seeds 12
}

# The quota has room for one pod, which its sidecar would keep alive.
case_template() {
    k create quota one --hard pods=1
    edit "s/generateName: chaos-/name: fixed\n  namespace: $space/"
    edit "s/^      volumes:/        - { name: proxy, image: $space, command: [sleep, '1000'] }\n      terminationGracePeriodSeconds: 2\n&/"
    args=--user=tester shards=2 run 0 raft.yaml --sim -n 4
    has_seeds 4
}

case_refusals() {
    restrict
    run 69 raft.yaml --budget 5s
    says 'violates PodSecurity'
    k create quota small --hard limits.cpu=1
    run 69 raft.yaml --sim --budget 5s
    says 'exceeded quota'
    edit 's/cpu: "2"/cpu: "1"/'
    launch run --resume reports/* && exits 0
    edit 's/, pod,/, pods,/'
    run 69 raft.yaml --sim
    says "shards/1 failed 3 times: unrecognized subcommand 'pods'"
    edit 's/resources:/resource:/'
    run 69 raft.yaml --sim
    says 'unknown field'
    k get role chaos --output yaml | sed 's,pods/exec,pods/log,' | k replace -f -
    run 69 raft.yaml --sim
    says 'pods/exec'
}

# Without the annotation a pod has no namespaces.
case_warnings() {
    edit /chaos-real-time/d
    run 2 raft.yaml --deny-warnings
    says no-namespaces
}

case_differences() {
    rm "$image/bin/chaos"
    cat "$work/chaos" - <<<'another build' >"$image/bin/chaos"
    mkdir "$work/tools" "$image/vendor" vendor
    printf '#!/bin/sh\n' | tee "$work/tools/checker" >"$image/bin/checker"
    chmod +x "$work/tools/checker" "$image"/bin/*
    sed -i 's/sleep 1/checker/' slow.yaml
    PATH=$PATH:$work/tools
    run 0 slow.yaml --sim --deny-warnings
    git init --quiet && echo vendor >.gitignore && touch vendor/library
    run 2 slow.yaml --sim --deny-warnings
    says "\`vendor\` comes from the image"
    echo 'exit 1' >>"$work/tools/checker"
    run 69 slow.yaml --sim
    says "\`checker\` differs"
}

# The image has the chaos of an earlier release, which $CHAOS_RELEASED names. It knows nothing of coverage.
case_released() {
    rm "$image/bin/chaos"
    cp "${CHAOS_RELEASED:?set it to the program of release 8fa84cdb}" "$image/bin/chaos"
    restrict
    start slow.yaml --sim -j 1 -n 12 --deny-warnings
    await has_run
    evict
    exits 0
    has_seeds 12
    cp "$repository"/examples/raft/raft.* .
    run 1 raft.yaml --exact --until-fail -j 1 --no-shrink --coverage
    grep -rqs raft.py reports/*/shards/*/coverage || fail "the coverage did not arrive"
    launch replay "$(sed -n 's/^ *replay  chaos replay \([^ ]*\).*/\1/p' "$log" | sed -n 1p)" --exact && exits 1
}

# The image has another version of a program that only a script names.
case_project() {
    mkdir bin empty test
    git init --quiet && echo secret >.gitignore && touch test/secret
    printf '#!/bin/sh\n' | tee bin/tool >"$image/bin/tool"
    echo 'exit 1' >>"$image/bin/tool"
    chmod +x bin/tool "$image/bin/tool"
    echo 'tool && [ -d empty ] && [ ! -e test/secret ]' >check.sh
    sed -i "s/sleep 1/test 1 \&\& sh check.sh \$MODE/" slow.yaml
    MODE=1 PATH=$PWD/bin:$PATH run 0 slow.yaml --sim
    says "not sent: \`test"
    says "the variable \`MODE\` is not set"
}

mkdir -p "$work"
if has_pods; then
    [ -e "$work/chaos" ] || ln -L "$(command -v chaos)" "$work" 2>/dev/null || cp "$(command -v chaos)" "$work"
    own=(overlap silent template refusals warnings differences project released)
else
    own=(partition stray)
fi
[ "$*" != nightly ] || set -- "${own[@]}" busy budget signals lease compose raft readme
for name; do
    began=$SECONDS
    prepare "$name" >/dev/null
    "case_$name"
    echo "$name: passed after $((SECONDS - began)) s"
done
