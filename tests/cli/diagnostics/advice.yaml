# For each diagnostic, cases that print it and the edits that follow its advice. `Case` in ../diagnostics.rs has the keys.

files:
  prelude: |
    export CHAOS_CACHE_MB=0
    chaos() { "$CHAOS" "$@"; }
    run() { chaos run w.yaml --seed 1 -j 1 --no-shrink "$@"; }
    # regression WORKLOAD WORLD
    regression() {
      printf '{"workload":"%s","world":"%s","seed":2,"plan":"0","kind":"linearizable: ","violation":""}\n' "$@" > regressions.jsonl
    }
    # template NAME COMMAND
    template() { mkdir -p t; printf '#!/bin/sh\n%s\n' "$2" > t/$1; chmod +x t/$1; }
  # A store in files.
  get: read value < $1 && echo $value || echo none
  put: echo $2 > $$; mv $$ $1; echo OK
  # A server that generates ids.
  serve: mkdir -p cgi-bin; install id cgi-bin 2>&-; exec busybox httpd -f -p $CHAOS_PORT -c users
  users: ''
  id: "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s' $$"
  # It refuses nine of ten writes.
  busy: case $2 in *0) . ./put;; *) echo busy;; esac
  # A test runner that prints its arguments as results.
  tap: printf '%s\n' 'TAP version 13' 1..$# "$@"; case "$*" in *not*) exit 1;; esac
  junit: <testsuite><testcase name="a"/></testsuite>
  # A node that exits with this message when it restarts.
  crash: mkdir $CHAOS_DATA/lock 2>&- && . ./serve; printf "$1" >&2; exit 1
  # A client program that runs its argument for each `add`.
  adds: |
    while read -r line; do
      case $line in *add\"*) $1;; esac
      id=${line#*\"id\":}; echo "{\"id\":${id%%[!0-9]*},\"ok\":0}"
    done
  # A bank that moves no money, and is mostly busy.
  pay: case $1 in 1) echo OK;; *) echo busy;; esac
  # The same bank, but it keeps its transfers.
  book: case $1 in 1) echo "a$2=\$((a$2 - 1)); a$3=\$((a$3 + 1))" >> ledger; echo OK;; *) echo busy;; esac
  # A bank that accepts most transfers, and does not say what became of the others.
  stalls: case $1 in 1) echo timeout;; *) echo "a$2=\$((a$2 - $1)); a$3=\$((a$3 + $1))" >> ledger; echo OK;; esac
  sums: touch ledger; . ./ledger; echo "[$((a1 + 99)),$((a2 + 99)),$((a3 + 99)),$((a4 + 99)),$((a5 + 99))]"
  # A lock that refuses odd owners.
  try: case $1 in *[13579]) echo false;; *) echo true;; esac
  # A server that creates its schema unless the directory in its argument says that it has.
  schema: mkdir $1/created && touch $CHAOS_DATA/schema; [ -e $CHAOS_DATA/schema ] && . ./serve

simulated:
  - code: no-run
    workload: '{ target: raft, nodes: 3, duration: 100ms }'
    script: "echo 'target: raft' > first.yaml; chaos run first.yaml -n 9999999 --sequential --budget 100ms w.yaml --sim --seed 1 -j 1"
    advice: { run this workload by itself: [first.yaml -n 9999999 --sequential --budget 100ms, ''] }
  - code: no-checks
    workload: '{ target: raft, duration: 100ms, checks: [] }'
    advice:
      Name a property: ['[]', '[linearizable]']
      remove that key: [', checks: []', '']
  - code: no-victim
    workload: '{ target: gossip, duration: 1s, settle: 3s, swarm: false, faults: [pause: { victims: [leader], every: 50ms, lasts: 10ms }] }'
    advice: { '`victims`': [leader, one] }
  - code: fault-never-injected
    workload: '{ target: raft, swarm: false, faults: [kill: {}, pause: { when: { event: members }, every: 200ms }] }'
    advice: { remove a `when`: ['when: { event: members }, ', ''] }
  - code: faults-untested
    workload: '{ target: bully, nodes: 3, rate: 5/s, duration: 500ms, checks: [no-crash], swarm: false, faults: [partition: { every: 1h, lasts: 1ms, when: anytime }] }'
    script: chaos run w.yaml --sim --seed 2 -n 2
    advice: { lower `every`: [1h, 10ms], Do more runs: [-n 2, -n 30], raise its `lasts`: [1ms, 400ms] }
  - code: no-effect
    workload: '{ target: raft, steps: [cut: { nodes: [n1] }, reconnect: { nodes: [n1] }] }'
    advice: { add a `wait`: ['reconnect:', 'wait: 1s, reconnect:'] }
  - code: faults-unnoticed
    workload: '{ target: raft, nodes: 3, swarm: false, faults: [pause: { lasts: 1ms }], duration: 1s }'
    advice: { raise it above: ['1ms }], duration: 1s', '2s }], duration: 3s'] }
  - code: fault-left-out
    workload: '{ target: raft, duration: 500ms, swarm: false, faults: [kill: {}, terminate: {}] }'
    advice: { remove it: [', terminate: {}', ''] }
  - code: fault-cut-short
    workload: '{ target: raft, rate: 10/s, faults: [pause: { lasts: 9s }] }'
    advice:
      Set `duration`: [faults, 'duration: 10s, faults']
      remove `lasts`: ['lasts: 9s', '']
  - code: few-successes
    workload: '{ target: raft, nodes: 3, rate: 5/s, duration: 9s, swarm: false, faults: [kill: { victims: [all], every: 100ms, lasts: 9s }] }'
    advice: { raise `every` and lower `lasts`: ['every: 100ms, lasts: 9s', 'every: 3s, lasts: 100ms'] }
  - code: nothing-read
    workload: '{ target: raft, duration: 100ms, faults: [], operations: { get: 1 } }'
    advice: { the workload writes: ['get: 1', 'get: 1, put: 1'] }
  - code: accepted-not-seen
    workload: '{ target: raft, duration: 100ms, accept: { recovery/did-not-serve: old } }'
    advice: { remove it from `accept`: ['recovery/did-not-serve: old', ''] }
  - code: regression-changed
    workload: '{ target: raft, duration: 100ms }'
    script: regression w sim; run --sim
    advice: { Delete it: [run, sed -i 1d regressions.jsonl; run --sim --keep-regressions >&2; run] }
  - code: regressions-orphaned
    workload: '{ target: raft, duration: 100ms }'
    script: regression former sim; run --sim
    advice:
      change `workload`: [former, w]
      delete them: [run, sed -i 1d regressions.jsonl; run]
  - code: shards-missing
    workload: '{ target: raft, duration: 100ms }'
    script: for i in 1 2; do run --sim -n 2 --shard $i/2 --out o$i >&2; done; chaos merge o1
    advice: { with all shards: [o1, o1 o2] }
  - code: no-new-runs
    workload: '{ target: { name: raft, mutant: answer-before-commit }, nodes: 3, rate: 20/s, faults: [partition: {}] }'
    script: |
      chaos run w.yaml --sim --seed 3 -j 1 --out o >&2
      cp -r o/*/runs copy; chaos replay copy/3/shrunk --sim --verify -j 1
    advice: { inside the folder of its campaign: [copy/, o/*/runs/] }
    exit: 1

processes:
  - code: regressions-skipped
    workload: '{ target: raft, nodes: 1, duration: 100ms, faults: [] }'
    script: regression w exact; run --sim
    advice: { in that mode: [--sim, --exact] }
  - code: no-fault-injected
    workload: '{ target: raft, nodes: 2, duration: 300ms, swarm: false, faults: [reset: {}] }'
    script: run --sim
    advice: { use a mode that has it: [--sim, --exact] }
  - code: nothing-to-check
    workload: "{ target: { test: { run: 'true' } }, checks: [tests, recovery] }"
    script: run
    advice: { remove it: [', recovery', ''] }
  - code: masked
    workload: |
      target: { run: sh crash locked, api: unique-ids, client: { http: { generate: GET /cgi-bin/id } } }
      accept: { no-crash/locked@restart: known }
      nodes: 1
      rate: 10/s
      duration: 300ms
      recovery: 100ms
      faults: [kill: { victims: [one] }]
      checks: [no-crash, recovery]
    advice: { leave the property out: [', recovery', ''] }
  - code: accepted-crash-unspecific
    workload: |
      target: { api: unique-ids, client: { http: { generate: GET /cgi-bin/id } }, run: sh crash }
      accept: { no-crash/exit-status-1@restart: known }
      nodes: 1
      rate: 10/s
      duration: 300ms
      recovery: 100ms
      faults: [kill: { victims: [one] }]
      checks: [no-crash]
    advice: { accept the new id: ["crash }\naccept: { no-crash/exit-status-1", "crash locked }\naccept: { no-crash/locked"] }
  - code: accepted-id-ambiguous
    workload: |
      target: { run: '[ $CHAOS_ID = n1 ] && exec sh crash locked; sh crash occupied', api: unique-ids, client: { http: { generate: GET /cgi-bin/id } } }
      accept: { no-crash/exit-status-1@restart: known }
      nodes: 2
      rate: 10/s
      duration: 300ms
      recovery: 100ms
      faults: [kill: { victims: [one] }]
      checks: [no-crash]
    script: run --exact --random -n 2
    advice: { Replace it: [exit-status-1@restart, 'locked@restart: known, no-crash/occupied@restart'] }
  - code: accepted-crash-varies
    workload: |
      target:
        run: |
          sh crash "Traceback (most recent call last):\n  File \"a.py\", line $CHAOS_NUMBER, in load\nKeyError: 1\n"
        api: unique-ids
        client: { http: { generate: GET /cgi-bin/id } }
      accept: { 'no-crash/a.py:load:KeyError@restart': known }
      nodes: 2
      rate: 10/s
      duration: 300ms
      recovery: 100ms
      faults: [kill: { victims: [one] }]
      checks: [no-crash]
    script: run --exact --random -n 2
    advice: { A function: [in load, in load$(echo $CHAOS_NUMBER | tr -d 1 | tr 2 s)] }
    exit: 1
  - code: accepted-id-wide
    workload: |
      target: { test: { run: 'printf "=== RUN   TestA\n--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\nFAIL\n"; exit 1' } }
      accept: { tests/TestA: known }
    script: run
    advice: { by the narrower ids: [tests/TestA, tests/TestA/b] }
  - code: tests-masked
    workload: |
      target: { test: { run: sh tap 'not ok 1 - known' 'ok 2 - later' | head -3; exit 1 } }
      accept: { tests/known: by design }
    script: run
    advice: { remove the flag that stops: [' | head -3', ''] }
  - code: tests-skipped
    workload: ''
    script: |
      export DB=' '; chaos test --real-time -n 1 -- sh -c 'sh tap "ok 1 - a" "ok 2 - b ${DB:-# SKIP}"'
    advice: { '`--env NAME`': [-n 1, -n 1 --env DB] }
  - code: exit-code-only
    workload: ''
    script: chaos test --real-time -n 1 -- true
    advice:
      print TAP: [-- true, "-- sh tap 'ok 1 - a'"]
      --test-results: [-- true, --test-results r.xml -- cp junit r.xml]
  - code: always-fails
    workload: ''
    script: chaos test --seed 1 --no-shrink -n 1 -- test ! -d /nodes
    advice: { --real-time -n 1: [-n 1, --real-time -n 1] }
  - code: assertions-missed
    workload: |
      target:
        test:
          run: |
            requests=1; [ $requests -gt 1 ] && holds=true
            echo '{"antithesis_assert": {"id": "again", "message": "again", "assert_type": "sometimes", "display_type": "Sometimes",' \
              '"hit": true, "must_hit": true, "condition": '${holds:-false}'}}' > $ANTITHESIS_OUTPUT_DIR/a.jsonl
    script: run
    advice: { add the load: [requests=1, requests=2] }
  - code: setup-failed
    workload: |
      target: { run: busybox httpd -f -p 80, port: 80, setup: [GET /absent], tests: 'busybox wget -qO- localhost/get' }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { Correct that step: [absent, get] }
  - code: suspect-nodes
    workload: |
      target: { run: sh misspelt; sleep 99, api: unique-ids, client: { http: { generate: GET /cgi-bin/id } }, patience: 1s }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { Look for the cause in these nodes: [misspelt, serve] }
  - code: unauthorized
    workload: |
      target:
        run: echo /:a:b > users; sh serve
        api: unique-ids
        client: { headers: {}, http: { generate: GET /cgi-bin/id } }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { Send credentials in `headers`: ['{}', '{ Authorization: Basic YTpi }'] }
  - code: suite-failed
    workload: |
      target: { run: busybox httpd -f -p 80, port: 80, tests: 'mkdir once && busybox wget -qO- localhost/get' }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { pass twice in a row: [mkdir, mkdir -p] }
  - code: suite-unconnected
    workload: |
      target: { run: busybox httpd -f -p 80, port: 80, tests: cat get }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { use `localhost`: [cat get, busybox wget -qO- localhost/get] }
  - code: test-excluded
    workload: |
      target: { run: busybox httpd -f -p 80, port: 80, tests: busybox wget -qO/dev/null localhost/get; sh tap 'ok 1 - a' 'not ok 2 - b' }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { deselect it: [" 'not ok 2 - b'", ''] }
  - code: template-ignored
    workload: '{ target: { run: busybox httpd -f -p 80, port: 80, templates: t }, nodes: 1, duration: 1s, faults: [] }'
    script: template parallel_driver_a true; template finaly_b true; run --exact
    advice: { the names: [finaly, finally] }
  - code: no-restart
    workload: |
      target: { run: sh serve, api: unique-ids, client: { http: { generate: GET /cgi-bin/id } } }
      nodes: 1
      rate: 10/s
      faults: [kill: {}, pause: { lasts: 2s }]
    script: chaos run w.yaml --exact --seed 2
    advice: { Do more runs: [--exact, --exact -n 3] }
  - code: commands-unfinished
    workload: '{ target: { run: busybox httpd -f -p 80, port: 80, templates: t }, nodes: 1, duration: 1s, faults: [] }'
    script: template parallel_driver_a 'sleep 2'; template eventually_b true; run --exact
    advice: { raise `duration`: [1s, 4s] }
  - code: nothing-logged
    workload: |
      target: { run: echo up >log; sleep 999, client: { missing: none, command: { get: 'sh get ${key}', put: 'sh put ${key} ${value}' } } }
      invariants: [{ name: sound, never_logged: corrupt }]
      nodes: 1
      duration: 100ms
      faults: []
    advice: { log to standard error: ['>log', '>&2'] }
  - code: promise-unmatched
    workload: |
      target: { run: echo leads in term 1; sleep 999, leader: 'term (\d)', promises: { leads: role = leader, 'epoch (\d)': term >= $1 } }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { Compare the pattern: [epoch, term] }
  - code: logged-errors
    workload: |
      target: { run: 'printf "Traceback (most recent call last):\n  File a.py\nKeyError: 1\nterm 1\n"; sleep 999', leader: 'term (\d)' }
      nodes: 1
      duration: 100ms
      faults: []
    advice: { 'logged_crashes: { allow: [REGEX] }': [nodes, "logged_crashes: { allow: [KeyError] }\nnodes"] }
  - code: unexplained-responses
    workload: |
      target: { run: sleep 999, client: { missing: none, command: { get: 'sh get ${key}', put: 'sh busy ${key} ${value}' } } }
      nodes: 1
      duration: 300ms
      faults: []
    advice: { '`refused`': [missing, 'refused: busy, missing'] }
  - code: no-success
    workload: |
      # The client works only for the requests before the run.
      target: { run: sleep 999, api: unique-ids, client: { command: { generate: "sh -c 'mkdir a || mkdir b || mkdir c || mkdir d && echo $$'" } } }
      nodes: 1
      clients: 1
      timeouts: { attempt: 100ms, operation: 100ms }
      duration: 200ms
      recovery: 100ms
      faults: []
    advice: { Check the client: [mkdir, mkdir -p] }
  - code: fsync-untested
    workload: |
      target: { run: sh serve, api: unique-ids, client: { http: { generate: GET /cgi-bin/id } } }
      nodes: 1
      rate: 10/s
      duration: 1s
      faults: [kill: {}]
    advice:
      Add `power-cut` to `faults`: ['kill: {}', 'kill: {}, power-cut: {}']
      'default_faults: thorough': ['faults: [kill: {}]', 'default_faults: thorough']
  - code: late-recovery
    workload: |
      target: { run: mkdir once || sleep 9; busybox httpd -f -p 80, port: 80, tests: busybox wget -qO- localhost/get }
      nodes: 1
      steps: [kill: { nodes: [n1] }, start: { nodes: [n1] }]
    advice: { Set `recovery`: [steps, "recovery: 1s\nsteps"] }
    exit: 1
  - code: fix-unverified
    workload: '{ target: { test: { run: . ./suite } } }'
    script: |
      echo "sh tap 'ok 1 - a' 'not ok 2 - b'" > suite; chaos run w.yaml --exact --seed 1 -j 1 --keep-regressions >&2
      echo "sh tap 'ok 1 - a' 'ok 2 - c'" > suite; run --exact
    advice:
      Restore what is missing: [2 - c, 2 - b]
  - code: client-exits
    workload: '{ target: { run: sh serve, api: g-counter, client: sh lacking, patience: 1s }, nodes: 1, clients: 1, duration: 200ms, faults: [], checks: [no-crash] }'
    advice: { Correct the error: [lacking, adds true] }
  - code: client-restarted
    workload: '{ target: { run: sh serve, api: g-counter, client: sh adds exit }, nodes: 1, clients: 1, duration: 200ms, faults: [], checks: [no-crash] }'
    advice: { Catch that error: [adds exit, adds true] }
  - code: client-unresponsive
    workload: '{ target: { run: sh serve, api: g-counter, client: echo hello; sh adds true, patience: 1s }, nodes: 1, clients: 1, duration: 200ms, faults: [], checks: [no-crash] }'
    advice: { Print all else to standard error: [hello, hello >&2] }
  - code: operation-untested
    workload: '{ target: { run: sh serve, api: g-counter, client: sh adds exit }, operations: { add: 1, scan: 1 }, nodes: 1, clients: 1, duration: 1s, faults: [], checks: [no-crash] }'
    advice: { Correct the client: [adds exit, adds true] }
  - code: operations-unchecked
    workload: '{ target: { run: sh serve, api: g-counter, client: sh adds true }, operations: { add: 1, scan: 1 }, nodes: 1, duration: 200ms, faults: [], checks: [no-crash] }'
    advice: { Add a `check` program: [nodes, 'invariants: [{ name: a, check: grep -q scan }], nodes'] }
  - code: needless-refusal
    workload: |
      target: { run: sleep 999, api: lock, client: { command: { acquire: 'sh try ${value}', release: echo OK, holder: echo OK } } }
      nodes: 1
      clients: 1
      duration: 500ms
      faults: []
    advice: { '`linearizable` in `checks`': [nodes, "checks: [linearizable]\nnodes"] }
    exit: 1
  - code: outcomes-unknown
    workload: |
      target: { run: sleep 999, api: bank, client: { command: { transfer: 'sh pay ${amount}', balances: 'echo [9,9,9,9,9]' } } }
      nodes: 1
      operations: { transfer: 1 }
      duration: 1500ms
      faults: []
      settle: 0s
    advice: { in `refused`: ['{ command', '{ refused: busy, command'] }
    exit: 1
  - code: partly-checked
    workload: |
      target: { run: sleep 999, api: bank, client: { command: { transfer: 'sh book ${amount} ${from} ${to}', balances: 'sh sums' } } }
      nodes: 1
      operations: { transfer: 1 }
      rate: [10/s, 40/s]
      duration: 1500ms
      faults: []
      settle: 0s
    script: run --exact -n 4
    advice: { in `refused`: ['{ command', '{ refused: busy, command'] }
  - code: partly-checked
    workload: |
      target: { run: sleep 999, api: bank, client: { command: { transfer: 'sh stalls ${amount} ${from} ${to}', balances: 'sh sums' } } }
      nodes: 1
      operations: { transfer: 1 }
      rate: [10/s, 40/s]
      duration: 4s
      faults: []
      settle: 0s
    script: run --exact -n 4
    advice: { lower `duration`: [4s, 1s] }
  - code: durability-untested
    workload: |
      target: { run: sleep 999, client: { missing: none, command: { get: 'sh get ${key}', put: 'sh put ${key} ${value}' } } }
      nodes: 1
      rate: 2/s
      duration: 5s
      may_lose: 1s
      swarm: false
      checks: [linearizable]
      faults: [kill: { every: 100ms, lasts: 1ms }]
    advice: { Lower `may_lose`: ['may_lose: 1s', 'may_lose: 1ms'], raise the faults' `every`: [100ms, 3s] }
  - code: loss-untested
    workload: '{ target: { run: sh schema $CHAOS_SHARED, api: g-counter, client: { http: { add: GET /cgi-bin/id, read: GET /cgi-bin/id } } }, nodes: 1, duration: 100ms, faults: [], checks: [no-crash] }'
    script: run --exact -n 3
    advice: { Let nodes create their schema: [SHARED, DATA] }

tested_by:
  no-kernel: test_command::a_missing_kernel_is_a_warning_that_can_be_denied
  nothing-varied: test_command::a_missing_kernel_is_a_warning_that_can_be_denied
  doctests-left-out: changes::a_build_has_the_flags_of_the_first_one
  stored-workload: changes::the_present_target_counts_and_its_new_io_points_get_the_faults
  files-written: working_directory::each_run_has_its_own_writes_and_saves_them
  weaker-promise: defects::evidence::a_queue_that_may_lose_messages_must_work_again_and_repeat_none
  lost-without-faults: defects::evidence::a_queue_that_may_lose_messages_must_work_again_and_repeat_none
  situations-left: situations::an_automatic_campaign_ends_with_its_list_also_after_a_resume
  situations-tried: situations::an_automatic_campaign_ends_with_its_list_also_after_a_resume
  amounts-tried: situations::the_number_of_writes_grows_until_a_store_loses_data
  search-limited: situations::a_bug_that_needs_a_long_value_is_found_and_a_limit_is_no_bug
  runs-missing: clusters::a_shard_that_gives_up_leaves_runs_for_a_resumed_campaign
  cluster-differs: clusters::a_job_compares_its_programs_with_those_of_the_campaign
  no-failover: sequences::a_leader_stays_silent_until_a_slow_standby_takes_over
  no-drill: sequences::a_stuck_replica_needs_a_drill_which_leaves_it_alive
  reaction-missed: defects::what_survives_a_dead_peer_must_survive_a_silent_one
  late-failover: defects::what_survives_a_dead_peer_must_survive_a_silent_one
  date-advanced: defects::rules::a_lease_ends_when_the_date_advances
  late-convergence: defects::only_a_stated_settle_is_a_deadline
  leader-overlap: defects::two_leaders_without_terms_may_overlap_but_not_stay
  not-checked: defects::two_leaders_without_terms_may_overlap_but_not_stay
  leader-unconfirmed: defects::a_sole_leader_that_exits_below_a_supervisor_is_reported
  costly-clients: jepsen::a_console_stays_open_whatever_else_it_prints
  nodes-unconnected: defects::evidence::copies_of_a_single_server_are_named
  release-ignored: defects::evidence::a_lock_is_blamed_only_for_what_chaos_understood
  throughput-lost: defects::evidence::a_fraction_of_the_throughput_is_a_warning
  connection-lost: compose::health::a_worker_that_does_not_reconnect_is_named_and_has_no_time_to_recover
  log-buffered: logs::a_program_that_cannot_be_flushed_is_named_and_tried_with_a_terminal
  never-joined: defects::a_cluster_that_never_formed_is_unknown
  loss-unnoticed: defects::the_positive_control_warns_of_data_that_no_fault_reaches
  refused-without-faults: defects::limits::an_expired_token_is_renewed_or_else_unknown
  limit-found: bounds::a_lifetime_is_a_warning_that_can_be_allowed

not_followed:
  never-responded: It advises an investigation, and no change.
  acceptance-unproven: It advises an investigation, and no change.
  compose-differs: It advises an investigation, and no change.
  trial-failed: It advises an investigation, and no change.
  losses-excused: It names another API, which the server would have to offer.
  no-clients: It points to `chaos init` and to a guide, which have their own tests.
  overloaded: It depends on the load of the machine.
  late-under-load: It depends on the load of the machine.
  throttled: It depends on the load of the machine.
  unfinished: It depends on when a time limit or a signal ends a campaign.
  wait-shortened: Only real time shortens a wait, so the advised mode cannot print it.
  no-namespaces: It advises a change of the machine, or a mode that has its own kernel.
  older-release: Only the stored campaigns of earlier releases have it.
  repeated-after-stall: It depends on the load of the machine.
  repeated-alone: Only the stored campaigns of earlier releases have it.
