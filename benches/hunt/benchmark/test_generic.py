"""Tests the controls on synthetic runs, and the command with a stand-in for chaos."""

import json
import re
import subprocess
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

from benches.hunt.benchmark.bugs import ASIDE, LATER, REPORTED, ROOT, THIRD, load
from benches.hunt.benchmark.control import mismatch
from benches.hunt.benchmark.generic import generic_workload
from benches.hunt.benchmark.saved import Run, has_served, read_lines

BUGS = {name: bug for name, bug in load(ROOT / "benches/hunt/known.toml").items() if not bug.is_by_design}
STALE = {"invalid": {"property": "linearizable", "flaw": "stale-or-lost-value", "time": 90, "events": [0, 1, 2, 3]}}
# Copies a campaign to --out: that of this call, such as `replay-2`, or else that of the subcommand. A search then uses up its CPU time.
CHAOS = """#!/bin/bash
cd "${0%/*}"
echo "$1" >> calls
[ "$1" = run ] || echo "$(< "$2")" >> plans
campaign=$1-$(grep -c "$1" calls)
[ -d "$campaign" ] || campaign=$1
cp -r "$campaign" "${@: -1}/campaign"
while [ "$1" = run ]; do :; done
"""


def write(file, *lines):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))


def save(campaign, verdict=STALE, faults=(), leaders=(), log="", f="put", result=None):
    """A run in which n2 acknowledges a write from 40 to 50, and n1 serves a read from 80 to 90."""
    run = campaign / "runs/1"
    outcomes = [
        {"property": "recovery", "verdict": {"invalid": {"property": "recovery", "flaw": "did-not-serve"}}},
        {"property": "linearizable", "verdict": verdict},
    ]
    write(campaign / "runs.jsonl", {"status": "invalid", "operations": {"ok": 2}, "outcomes": outcomes, "folder": "runs/1"})
    write(run / "verdict.json", {"outcomes": outcomes, "nodes": []})
    write(run / "plan.json", {"target": {}, "recovery": 1})
    events = [(0, 40, "invoke", f, 1, ""), (1, 50, "ok", f, None, "n2"), (2, 80, "invoke", "get", None, ""), (3, 90, "ok", "get", result, "n1")]
    fields = "index", "time", "type", "f", "value", "node"
    write(run / "history.jsonl", *(dict(zip(fields, it, strict=True), process=0, key="k1") for it in events))
    write(run / "faults.jsonl", *(dict(applied=at, ended=at + 5, kind=kind, effect=effect, victims=[1]) for at, kind, effect in faults))
    write(run / "trace.jsonl", *(dict(time=at, node=node, observation={"role": {"role": "leader"}}) for at, node in leaders))
    write(run / "nodes/n1/stderr.log", log)
    return Run(run)


class Generic(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(TemporaryDirectory()))
        (self.home / "chaos").write_text(CHAOS)
        (self.home / "chaos").chmod(0o755)

    def matches(self, name, **run):
        return mismatch(BUGS[name], save(self.home, **run)) is None

    def known(self, *flags, control="fixed.options = { fixed = true }"):
        (self.home / "bugs.toml").write_text(f"[bug]\nwhat = ''\nreport = ''\nworkload = 'benches/hunt/http/resend.yaml'\n{control}")
        common = "--generic --bugs bugs.toml --chaos ./chaos --seed 1 --scale 0.002".split()
        return subprocess.run([ROOT / "benches/hunt/known.py", *common, *flags], cwd=self.home, capture_output=True, text=True)

    def test_each_bug_has_a_control_and_half_are_held_out(self):
        self.assertTrue(all(bug.has_control for bug in BUGS.values()))
        self.assertEqual(sum(bug.held_out for bug in BUGS.values()), len(BUGS) // 2)

    def test_workloads_lose_their_aim(self):
        for bug in BUGS.values():
            self.assertNotRegex(generic_workload(bug), r"(?m)^(faults|steps|rate|clients|hot_keys|swarm|expect):|every:")
        self.assertIn("txn", generic_workload(BUGS["postgres-serializable"]))

    def test_a_stale_read_needs_a_deposed_leader_that_kept_running(self):
        self.assertTrue(self.matches("zookeeper-sync", leaders=[(10, 1), (30, 2)]))
        self.assertFalse(self.matches("zookeeper-sync", leaders=[(10, 2), (60, 1)]))
        self.assertFalse(self.matches("zookeeper-sync", leaders=[(10, 1), (30, 2)], faults=[(20, "kill", "killed")]))

    def test_a_fault_must_take_effect_between_the_write_and_the_read(self):
        lost = "killed; n1: `1.incr.aof`: bytes 1-2 lost"
        for at, effect, expected in (60, lost, True), (10, lost, False), (95, lost, False), (60, None, False):
            self.assertEqual(self.matches("redis-waitaof", faults=[(at, "power-cut", effect)]), expected)
        self.assertFalse(self.matches("redis-waitaof", faults=[(45, "disk", "1 sync failed"), (60, "power-cut", lost)]))

    def test_a_lost_addition_is_not_a_repeated_one(self):
        self.assertTrue(self.matches("redis-py", f="add", result=2))
        self.assertFalse(self.matches("redis-py", f="add", result=0))

    def test_one_election_counts_for_one_bug(self):
        vote = "n.leader:{}, n.round:0x1, n.peerEpoch:{}, n.zxid:{}, "
        votes = vote.format(1, "0x2", "0x100000003") + vote.format(2, "0x1", "0x100000070")
        rejected = "NEWLEADER ACK from sid: 1 is from a different epoch - current 0x200000000 received 0x100000004"
        for log, expected in (votes, [True, False]), (votes + rejected, [False, True]), (rejected, [False, False]):
            self.assertEqual([self.matches(f"zookeeper-{it}", log=log, leaders=[(70, 1)]) for it in ("epoch", "lost")], expected)

    def test_a_bug_without_a_control_is_an_error(self):
        ended = self.known(control="")
        self.assertEqual(ended.returncode, 2)
        self.assertIn("`bug` has no control", ended.stderr)

    def test_the_fixed_version_must_pass(self):
        save(self.home / "run")
        for out, verdict, hits in ("a", "valid", 1), ("b", STALE, 0), ("c", {"unknown": "timeout"}, 0):
            save(self.home / "replay", verdict)
            self.assertIn(f"**{hits} of 1**", self.known("--out", out).stdout)

    def test_each_of_three_schedules_must_pass(self):
        save(self.home / "run")
        save(self.home / "replay", "valid")
        save(self.home / "replay-3")
        self.assertIn("**0 of 1**", self.known().stdout)
        self.assertEqual(len({str(plan.get("noise")) for plan in read_lines(self.home / "plans")}), 3)

    def test_the_search_continues_after_other_findings(self):
        entries = []
        for number, verdict in enumerate(["valid", {"invalid": {"property": "linearizable", "flaw": "other"}}, STALE, STALE]):
            save(self.home / f"run/{number}", verdict)
            entries.append(read_lines(self.home / f"run/{number}/runs.jsonl")[0] | {"folder": f"{number}/runs/1"})
        write(self.home / "run/runs.jsonl", *entries)
        save(self.home / "replay-1")
        save(self.home / "replay", "valid")
        ended = self.known(control="fixed.options = { fixed = true }\nsignature.flaw = 'stale-or-lost-value'")
        self.assertRegex(ended.stderr, "found in run 4, .* 2 rejected")

    def test_an_election_needs_no_operations(self):
        for name, verdict, expected in ("termination", "valid", True), ("termination", {"unknown": ""}, False), ("no-crash", "valid", False):
            self.assertEqual(has_served({"operations": {"ok": 0}, "outcomes": [{"property": name, "verdict": verdict}]}), expected)

    def test_two_builds_are_printed_side_by_side(self):
        save(self.home / "run-1", "valid")
        save(self.home / "run")
        save(self.home / "replay", "valid")
        self.known("--out", "old", "--scale", "0.001")
        self.known()
        table = self.known("--table", "--baseline", "old").stdout
        self.assertIn("| default search, baseline | default search |\n", table)
        self.assertIn("| **unequal**: 0.06, 0.12 | **0 of 1**: missed in 1 | **1 of 1**", table)
        self.assertIn("`missing` has no results", self.known("--table", "--baseline", "missing").stderr)

    def test_both_arms_can_be_selected(self):
        self.assertIn("| default search | `--random` |", self.known("--table", "--arm", "default", "--arm", "random").stdout)

    def test_reported_bugs_are_scored_by_default_and_have_a_fix(self):
        table = subprocess.check_output([ROOT / "benches/hunt/known.py", "--generic", "--table"], cwd=self.home, text=True)
        for file in REPORTED[1:]:
            for name, bug in load(file).items():
                self.assertIn(f"| {name} |", table)
                self.assertTrue(bug.fixed, name)
                self.assertIn("target:", generic_workload(bug))

    def selected(self, *flags: str | Path) -> set[str]:
        table = subprocess.check_output([ROOT / "benches/hunt/known.py", "--generic", "--table", *flags], cwd=self.home, text=True)
        return set(re.findall(r"(?m)^\| (\S+) \|.* not tried \|$", table))

    def test_bugs_that_are_set_aside_run_only_on_request(self) -> None:
        aside, others = set(load(ASIDE)), self.selected()
        self.assertEqual((len(aside), len(others)), (10, 40))
        self.assertEqual(self.selected("--bugs", ASIDE), aside)
        self.assertEqual(self.selected("--half", "design") | self.selected("--half", "held-out"), others)
        self.assertFalse(aside & others)

    def test_bugs_that_are_set_aside_are_held_out_and_have_a_fix(self) -> None:
        for name, bug in load(ASIDE).items():
            self.assertTrue(bug.held_out and bug.fixed and "target:" in generic_workload(bug), name)

    def test_the_second_test_set_runs_only_on_request_and_keeps_its_actions(self) -> None:
        # No assertion names a bug, because a failure must not disclose the set.
        later = load(LATER)
        self.assertTrue(self.selected("--bugs", LATER) == set(later))
        self.assertTrue(set(later).isdisjoint(self.selected() | set(load(ASIDE))))
        self.assertTrue(all(bug.held_out and bug.fixed for bug in later.values()))
        self.assertEqual((len(later), sum("\nfaults:" in generic_workload(bug) for bug in later.values())), (10, 4))

    def test_the_third_test_set_runs_only_on_request(self) -> None:
        # No assertion names a bug, because a failure must not disclose the set.
        third = load(THIRD)
        self.assertEqual(len(third), 10)
        self.assertTrue(self.selected("--bugs", THIRD) == set(third))
        self.assertTrue(set(third).isdisjoint(self.selected() | set(load(ASIDE)) | set(load(LATER))))
        self.assertTrue(all(bug.held_out and bug.fixed and "target:" in generic_workload(bug) for bug in third.values()))

    def test_results_are_reused_until_the_control_changes(self):
        save(self.home / "run")
        save(self.home / "replay", "valid")
        first = self.known().stdout
        self.assertEqual(self.known().stdout, first)
        self.assertEqual(self.known("--table", "--chaos", "missing").stdout, first)
        self.assertEqual((self.home / "calls").read_text().split(), ["run", "replay", "replay", "replay"])
        self.assertIn("not tried", self.known("--table", control="signature.flaw = 'other'").stdout)
