//! The rows of elections: each way to report one, crossed with what three nodes may do.

use super::{checked, cluster, status, workload};
use crate::setup::{Check, ensure};
use chaos::check::Status::{self, Invalid, Unknown, Valid};
use chaos::election::{Observer, Rules};
use chaos::facts::Recorded;
use chaos::facts::probe::{Samples, Stage};
use chaos::plan::Plan;
use chaos::plan::members::Directory;
use chaos::workload::draw;
use chaos_node::{Nanos, NodeId};
use chaos_property::{NodeRecord, Phases, Traced};
use serde_json::json;

const KINDS: [&str; 7] = [
    "leader: I lead, steps_down: I resign",
    r"follows: 'the leader is (\S+)'",
    "status: { request: GET /, leads: { /leads: true } }",
    "status: { request: GET /, follows: /leader }",
    r"leader: 'I lead in term (\d+)', steps_down: I resign",
    "status: { request: GET /, leads: { /leads: true }, term: /term }",
    r"leader: 'I lead in term (\d+)'",
];

/// Each word is a second, in which some nodes learn of a leader and its term: `23:2@5`. The leader 0 is nobody.
const STORIES: [(&str, &str, [Status; 7]); 9] = [
    ("correct", "123:1@1 123:2@2", [Valid; 7]),
    ("begins with term 0", "123:1@0", [Valid; 7]),
    ("slow", "123:1@1 123:0@1 123:0@2 123:0@3 123:3@4", [Valid; 7]),
    ("resigns late", OVERLAP, [Valid; 7]),
    // Elections alone do not say who still leads, which the summary reports as not checked.
    (
        "two leaders",
        "123:1@1 23:2@2",
        [Invalid, Invalid, Invalid, Invalid, Invalid, Invalid, Valid],
    ),
    ("stuck", "123:1@1 123:0@2", [Invalid, Invalid, Invalid, Invalid, Invalid, Invalid, Valid]),
    // Without terms there is nothing to forget, lose or repeat.
    (
        "forgets its term",
        "123:1@0 123:3@1 123:2@0",
        [Valid, Valid, Valid, Valid, Invalid, Invalid, Invalid],
    ),
    // Only `follows` says what a follower believes.
    ("serves old state", "123:1@1 12:2@2", [Valid, Invalid, Valid, Invalid, Valid, Valid, Valid]),
    ("never joins", "12:1@1 12:2@2", [Unknown; 7]),
];
const OVERLAP: &str = "123:1@1 23:2@2 23:2@2 1:2@2";

pub(super) fn hold() -> Check {
    let mut cells = Vec::new();
    for (name, story, row) in STORIES {
        cells.extend(
            KINDS.into_iter().zip(row).map(|(kind, expected)| (name, story, kind, "", expected)),
        );
    }
    for kind in [KINDS[0], KINDS[2]] {
        cells.push(("overlap", OVERLAP, kind, "checks: [one-leader]", Invalid));
        cells.push(("no overlap", STORIES[0].1, kind, "checks: [one-leader]", Valid));
    }
    for (kind, expected) in [
        (r"leader: '(\d): I lead in term (\d)'", Unknown),
        (r"leader: '(\d): I lead in term (?<term>\d)'", Invalid),
    ] {
        cells.push(("two groups", "123:1@7 123:2@7", kind, "", expected));
    }
    for (name, story, kind, keys, expected) in cells {
        let plan = draw::plan(
            &workload(&format!("target: {{ run: server, {kind} }}\nnodes: 3\n{keys}")),
            1,
        );
        let execution = execute(&plan, story);
        let case = checked(plan, execution);
        ensure!(
            status(&case) == expected,
            "{name} with `{kind}` is not {expected:?}: {:?}",
            case.outcomes
        );
    }
    Ok(())
}

fn execute(plan: &Plan, story: &str) -> Recorded {
    let server = plan.target.server().unwrap();
    let addresses = [1, 2, 3].map(|node| [10, 0, 0, node].into());
    let (mut rules, mut observer) = (
        Rules::new(server).unwrap(),
        Observer::new(server, Directory::new(server, &addresses, 80)),
    );
    let (mut execution, end) = (Recorded::default(), Nanos::from_secs(400));
    for (time, step) in (1..).map(Nanos::from_secs).zip(story.split(' ')) {
        let [nodes, leader, term] = step.split([':', '@']).collect::<Vec<_>>()[..] else {
            panic!("{step}")
        };
        let name = if leader == "0" { "-1".to_owned() } else { format!("n{leader}") };
        for node in nodes.matches(char::is_numeric) {
            let role = if node == leader {
                format!("{node}: I lead in term {term}")
            } else {
                "I resign".to_owned()
            };
            let response =
                json!({ "leads": node == leader, "leader": name, "term": term }).to_string();
            let reports = [
                rules.line(&role),
                rules.line(&format!("the leader is {name}")),
                rules.response(true, response.as_bytes()),
            ];
            for report in reports.iter().flatten() {
                let news =
                    observer.observe(NodeId(node.parse().unwrap()), report, true).into_iter();
                execution.trace.extend(news.map(|(node, observation)| Traced {
                    time,
                    node,
                    clock: time,
                    observation,
                }));
            }
        }
    }
    execution.trace.extend((!story.contains("3:")).then(|| cluster::no_traffic(end)));
    execution.nodes = vec![NodeRecord { starts: 1, ..NodeRecord::default() }; 3];
    let began = Nanos::ZERO;
    execution.phases = Phases {
        ready: Some(began),
        healed: Some(began),
        recovered: Some(began),
        drilled: None,
        end,
    };
    let (before, after, unfinished) = Default::default();
    execution.record(
        end,
        NodeId(1),
        Samples {
            stage: Stage::Election,
            began,
            settled: end,
            before,
            after,
            unfinished,
            writes: 0,
            only_refused: Default::default(),
        },
    );
    execution
}
