//! What faults inside machines do to a node that ticks.

use super::{execute, execute_recorded, execute_unless};
use chaos_check::check::{Status, check};
use chaos_checker::Budget;
use chaos_node::{
    ConfigError, Context, Mark, Nanos, Node, NodeConfig, NodeId, Observation, Reply, Request,
    Target, Ticket, Timer, Value,
};
use chaos_plan::facts::Recorded;
use chaos_plan::faults::clock::{Clock, Skew};
use chaos_plan::faults::disk::{Disk, DiskTrouble};
use chaos_plan::faults::kill::Kill;
use chaos_plan::faults::partition::{Partition, Shape};
use chaos_plan::faults::slow::Slow;
use chaos_plan::faults::{Fault, NodeSpec};
use chaos_plan::plan::{Moment, Plan, PlannedFault, Rules};
use chaos_plan::targets::Targets;
use chaos_property::MessageRecord;
use chaos_workload::{draw, load};
use std::collections::BTreeSet;

/// Every 10 ms by its own clock, it writes a byte, syncs it and notes `tick`. At its start it notes
/// what it finds on its disk. If it is loud, it answers each message with two.
struct Ticker {
    loud: bool,
}

const TICK: Nanos = Nanos::from_millis(10);

impl Node for Ticker {
    fn start(&mut self, ctx: &mut Context<'_>) {
        ctx.note("found", format!("{:?}", ctx.disk().read("log").unwrap_or_default()));
        if ctx.disk().read("log").is_some() {
            ctx.reached(Mark { name: "restarted", about: "its disk has a log" });
        }
        ctx.arm(Timer(0), TICK);
        ctx.peers().for_each(|peer| ctx.send(peer, &()));
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, _: &[u8]) {
        (0..if self.loud { 2 } else { 0 }).for_each(|_| ctx.send(from, &()));
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, _: Timer) {
        ctx.append("log", vec![0]);
        ctx.sync();
        ctx.note("tick", String::new());
        ctx.arm(Timer(0), TICK);
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, _: Request) {
        ctx.reply(ticket, Reply::Ok(Value::Nil));
    }
}

struct Tickers;

impl Target for Tickers {
    fn name(&self) -> &'static str {
        "ticker"
    }

    fn about(&self) -> &'static str {
        "ticks"
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        Ok(Box::new(Ticker { loud: config.mutant.is_some() }))
    }
}

const N1: NodeSpec = NodeSpec::Node(NodeId(1));

/// A second of one node without faults.
fn calm(targets: &Targets) -> Plan {
    let text = "target: ticker\nnodes: 1\nduration: 1s\nrate: 1/s\nfaults: []\nchecks: [no-crash]";
    draw::plan(&load("w.yaml", text, targets).expect("a right workload"), 1)
}

/// A second of one node with these faults: each with its start and its length in milliseconds.
fn run_with(faults: &[(u64, u64, Fault)]) -> Recorded {
    let targets = crate::test_targets().with(&[&Tickers]);
    let planned = |(draw, (at, lasts, fault)): (usize, &(u64, u64, Fault))| PlannedFault {
        at: Nanos::from_millis(*at),
        when: Moment::Anytime,
        lasts: Nanos::from_millis(*lasts),
        fault: fault.clone(),
        draw: draw as u64,
    };
    let faults = faults.iter().enumerate().map(planned).collect();
    let plan = calm(&targets).with_faults(faults);
    plan.check(&targets).expect("a right plan");
    execute(&plan, &targets)
}

#[test]
fn a_message_to_a_node_that_does_not_exist_crashes_its_sender() {
    struct Stray(NodeId);
    impl Node for Stray {
        fn start(&mut self, ctx: &mut Context<'_>) {
            ctx.send(self.0, &());
        }
        fn receive(&mut self, _: &mut Context<'_>, _: NodeId, _: &[u8]) {}
        fn timeout(&mut self, _: &mut Context<'_>, _: Timer) {}
        fn request(&mut self, _: &mut Context<'_>, _: Ticket, _: Request) {}
    }
    impl Target for Stray {
        fn name(&self) -> &'static str {
            "ticker"
        }
        fn about(&self) -> &'static str {
            "sends to a wrong node"
        }
        fn node(&self, _: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            Ok(Box::new(Stray(self.0)))
        }
    }
    for stray in [&Stray(NodeId(0)), &Stray(NodeId(2))] {
        let targets = crate::test_targets().with(&[stray]);
        let crash = execute(&calm(&targets), &targets).nodes[0].crashed.clone().unwrap();
        assert!(crash.last_words.contains(&format!("to {}, which is not", stray.0)), "{crash:?}");
    }
}

/// With one fault, for half of the time.
fn run(fault: Fault) -> Recorded {
    run_with(&[(200, 500, fault)])
}

fn notes<'a>(execution: &'a Recorded, wanted: &str) -> Vec<(Nanos, &'a str)> {
    let note = |one: &'a chaos_property::Traced| match &one.observation {
        Observation::Note { topic, text } if topic == wanted => Some((one.time, text.as_str())),
        _ => None,
    };
    execution.trace.iter().filter_map(note).collect()
}

/// The number of ticks during the fault.
fn ticks(execution: &Recorded) -> usize {
    let ready = execution.phases.ready.expect("it serves");
    let (from, to) = (ready + Nanos::from_millis(200), ready + Nanos::from_millis(700));
    let within = notes(execution, "tick").into_iter().filter(|(at, _)| (from..to).contains(at));
    within.count()
}

fn effect(execution: &Recorded) -> &str {
    execution.faults[0].effect.as_deref().unwrap_or("nothing")
}

#[test]
fn a_node_that_refuses_its_configuration_is_reported() {
    struct Picky;
    impl Target for Picky {
        fn name(&self) -> &'static str {
            "ticker"
        }
        fn about(&self) -> &'static str {
            "refuses to be n2"
        }
        fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            match config.id {
                NodeId(2) => Err(ConfigError::UnknownMutant { name: "n2".into(), known: vec![] }),
                _ => Ok(Box::new(Ticker { loud: false })),
            }
        }
    }
    let targets = crate::test_targets().with(&[&Picky]);
    let execution = execute(&Plan { nodes: 3, ..calm(&targets) }, &targets);
    let trouble = execution.execution.trouble.expect("the run cannot be judged");
    assert!(trouble.starts_with("n2 cannot start: unknown mutant `n2`"), "{trouble}");
}

#[test]
fn without_faults_it_ticks_by_true_time() {
    let execution = run_with(&[]);
    assert_eq!(ticks(&execution), 50);
    assert!(execution.trace.iter().all(|traced| traced.clock == traced.time));
}

#[test]
fn timers_follow_a_clock_that_runs_fast_or_slow() {
    let rate = |ppm| run(Fault::Clock(Clock { victims: N1, skew: Skew::Rate { ppm } }));
    assert!((74..=76).contains(&ticks(&rate(500_000))));
    assert!((24..=26).contains(&ticks(&rate(-500_000))));
    let strobe = Skew::Strobe { ppm: 500_000, period: Nanos::from_millis(7) };
    let strobe = run(Fault::Clock(Clock { victims: N1, skew: strobe }));
    assert!((49..=52).contains(&ticks(&strobe)), "{}", ticks(&strobe));
    assert_eq!(effect(&strobe), "1 clock wrong");
    let (fault, ready) = (&strobe.faults[0], strobe.phases.ready.unwrap());
    let millis = |count| Some(ready + Nanos::from_millis(count));
    assert_eq!((fault.applied, fault.ended), (millis(200), millis(700)), "by the run's own time");
    assert!(strobe.trace.is_sorted_by_key(|traced| traced.clock));
}

#[test]
fn a_clock_that_jumps_fires_timers_at_once_and_stays_ahead() {
    let by = Nanos::from_millis(300);
    let execution = run(Fault::Clock(Clock { victims: N1, skew: Skew::Jump { by } }));
    assert!((50..=51).contains(&ticks(&execution)));
    let last = execution.trace.last().unwrap();
    assert_eq!(last.clock, last.time + by);
}

#[test]
fn a_slow_disk_or_node_does_less() {
    let sync = Nanos::from_millis(40);
    let trouble = DiskTrouble::Slow { sync };
    let disk = run(Fault::Disk(Disk { victims: N1, trouble }));
    assert!((10..=11).contains(&ticks(&disk)), "{}", ticks(&disk));
    assert!(effect(&disk).ends_with("syncs late"), "{}", effect(&disk));
    let slow = run(Fault::Slow(Slow { victims: N1, step: sync }));
    assert!((8..=13).contains(&ticks(&slow)), "{}", ticks(&slow));
    assert!(effect(&slow).ends_with("steps slow"), "{}", effect(&slow));
}

#[test]
fn a_node_whose_disk_refuses_ends_and_restarts_after_the_fault() {
    for trouble in [DiskTrouble::Full, DiskTrouble::Broken] {
        let execution = run(Fault::Disk(Disk { victims: N1, trouble }));
        assert_eq!(ticks(&execution), 0, "{trouble}");
        assert_eq!(execution.nodes[0].starts, 2);
        assert_eq!(execution.nodes[0].crashed, None, "the disk is to blame");
        assert_eq!(effect(&execution), "1 node ended by the disk");
        let found = notes(&execution, "found");
        assert_eq!(found[1].0, execution.faults[0].ended.unwrap());
        assert!(found[1].1.starts_with("[0, 0, "), "what was synced is there: {}", found[1].1);
        assert!(notes(&execution, "tick").last().unwrap().0 > Nanos::from_millis(900));
    }
}

#[test]
fn a_kill_during_a_slow_sync_loses_what_was_not_synced() {
    let trouble = DiskTrouble::Slow { sync: Nanos::from_secs(1) };
    let slow = Fault::Disk(Disk { victims: N1, trouble });
    let execution = run_with(&[(200, 500, slow), (400, 100, Fault::Kill(Kill { victims: N1 }))]);
    let killed = execution.faults[1].applied.unwrap();
    let before = notes(&execution, "tick").into_iter().filter(|(at, _)| *at < killed).count();
    let found = notes(&execution, "found");
    let synced = found[1].1.matches('0').count();
    assert!((before..=before + 1).contains(&synced), "{before} ticks, {found:?}");
}

#[test]
fn a_bit_reads_wrong_at_a_start_and_is_right_on_the_disk() {
    let flip = Fault::Disk(Disk { victims: N1, trouble: DiskTrouble::BitFlip });
    let kill = |at| (at, 50, Fault::Kill(Kill { victims: N1 }));
    let execution = run_with(&[(200, 500, flip), kill(300), kill(800)]);
    assert_eq!(effect(&execution), "1 bit read wrong");
    let found = notes(&execution, "found");
    let wrong = |text: &str| text.contains(|c: char| ('1'..='9').contains(&c));
    assert_eq!(found.iter().map(|(_, text)| wrong(text)).collect::<Vec<_>>(), [false, true, false]);
}

/// Whether the workload does not describe the network, or describes only its loss.
#[test]
fn messages_have_varying_delays_by_default() {
    let targets = crate::test_targets().with(&[&Tickers]);
    for network in ["", "network: { loss: 1% }"] {
        let text = format!(
            "target: ticker\nnodes: 5\nduration: 1s\nrate: 1/s\nchecks: [no-crash]\n{network}\n"
        );
        let plan = draw::plan(&load("w.yaml", &text, &targets).expect("a right workload"), 1);
        let sent = execute_recorded(&plan, &targets).execution.messages.expect("recorded").sent;
        let took = |one: &MessageRecord| one.arrived.first().map(|at| *at - one.time);
        let times: BTreeSet<Nanos> = sent.iter().filter_map(took).collect();
        assert!(sent.len() >= 20 && times.len() > sent.len() / 2, "{network}: {times:?}");
        assert!(times.first() >= Some(&Nanos::from_micros(100)), "{network}: {times:?}");
    }
}

#[test]
fn a_storm_of_messages_is_stopped() {
    let targets = crate::test_targets().with(&[&Tickers]);
    let mut plan = Plan { nodes: 2, ..calm(&targets) };
    assert_eq!(execute(&plan, &targets).trouble, None);
    plan.target.mutant = Some("loud".to_owned());
    let trouble = execute(&plan, &targets).execution.trouble.expect("a storm");
    assert!(trouble.starts_with("a storm: "), "{trouble}");
}

#[test]
fn a_stopped_run_has_no_result() {
    let targets = crate::test_targets().with(&[&Tickers]);
    let mut plan = Plan { nodes: 2, ..calm(&targets) };
    plan.target.mutant = Some("loud".to_owned());
    assert!(execute_unless(&plan, &targets, &|| true).is_none());
    let quiet = Plan { nodes: 1, ..plan };
    let whole = execute_unless(&quiet, &targets, &|| false).expect("it was not stopped");
    assert_eq!(whole.trace_hash, execute(&quiet, &targets).trace_hash);
}

#[test]
fn marks_of_all_starts_count() {
    let marks = |faults: &[_]| run_with(faults).execution.reached.into_iter().collect::<Vec<_>>();
    assert!(marks(&[]).is_empty());
    assert_eq!(marks(&[(200, 50, Fault::Kill(Kill { victims: N1 }))]), ["restarted"]);
}

/// If this fails, stored plans no longer reproduce. Raise [`Rules::CURRENT`], so that replays of saved failures
/// can say so, and then write the new hash here.
#[test]
fn plans_take_the_course_that_their_rules_define() {
    let targets = crate::test_targets().with(&[&Tickers]);
    let planned = |at, fault| PlannedFault {
        at: Nanos::from_millis(at),
        when: Moment::Anytime,
        lasts: Nanos::from_millis(50),
        fault,
        draw: at,
    };
    let partition = Partition::of(Shape::Halves);
    let plan = calm(&targets)
        .with_duration(Nanos::from_millis(300))
        .with_clients(Vec::new())
        .with_faults(vec![
            planned(20, Fault::Kill(Kill { victims: NodeSpec::One })),
            planned(100, Fault::Partition(partition)),
        ])
        .edited(|new| new.nodes = 3);
    let hash = execute(&plan, &targets).trace_hash.expect("a hash").to_string();
    assert_eq!((Rules::CURRENT.0, hash.as_str()), (2, "f031210afc16e2ea"));
}

/// The properties that a seed of a workload does not pass, by the present rules and by the first ones.
fn failures_by_rules(text: &str, seed: u64) -> [Vec<&'static str>; 2] {
    let targets = crate::test_targets();
    let plan = draw::plan(&load("w.yaml", text, &targets).expect("a right workload"), seed);
    [Rules::CURRENT, Rules(1)].map(|rules| {
        let plan = plan.clone().edited(|new| new.id.rules = rules);
        let outcomes = check(&plan, &execute(&plan, &targets), &Budget::default());
        let failed = outcomes.chunks(1).filter(|outcome| Status::of(outcome) != Status::Valid);
        failed.map(|outcome| outcome[0].property.name()).collect()
    })
}

#[test]
fn deadlines_count_from_the_arrival_of_the_last_delayed_message() {
    for (target, check) in [("raft", "recovery"), ("bully", "termination")] {
        let text = format!(
            "target: {target}\nrate: 10/s\nchecks: [{check}]\n\
             steps: [inject: {{ fault: {{ links: {{ delay: 9s, lasts: 1s }} }} }}, kill: {{ nodes: [n5] }}, wait: 1s]"
        );
        assert_eq!(failures_by_rules(&text, 1), [vec![], vec![check]], "{target}");
    }
}

#[test]
fn the_final_reads_of_many_keys_are_no_late_recovery() {
    let text = "target: raft\nnodes: 3\nkeys: 200\nduration: 500ms\nnetwork: { delay: 10ms }\n\
                faults: []\ndrill: true\nchecks: [recovery]";
    assert_eq!(failures_by_rules(text, 1), [vec![], vec!["recovery"]]);
}
