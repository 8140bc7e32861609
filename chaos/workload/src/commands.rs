//! Samples the test commands of a run: one test template (Antithesis's term for a set of commands), and their times.

use super::Workload;
use chaos_node::{Nanos, NodeId, Op, Rng, Value};
use chaos_plan::plan::template::{COMMAND_TIMEOUT, CommandKind, Template, TestCommand};
use chaos_plan::plan::{ClientPlan, Plan, PlannedOperation, Property, Timeouts};
use std::collections::{BTreeMap, BTreeSet};

/// An executable of a test template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemplateFile {
    pub template: String,
    pub name: String,
    pub kind: CommandKind,
    /// The role whose container has the file. None if the file is on the host.
    pub role: Option<String>,
    pub path: String,
}

/// Adds the workload's test commands to a plan, if it has any.
pub(super) fn add(mut plan: Plan, workload: &Workload) -> Plan {
    let rng = &mut Rng::stream(plan.id.seed, "commands");
    let Some(template) = only(workload).or_else(|| sample(workload, rng)) else { return plan };
    let is_suite = template.of_kind(CommandKind::Suite).is_some();
    plan.load.clients = schedule(workload, &template, rng);
    plan.load.template = Some(template);
    let is_default = plan.load.policy.timeouts == Timeouts::DEFAULT;
    let timeout = if is_default { COMMAND_TIMEOUT } else { plan.load.policy.timeouts.operation };
    plan.load.policy.timeouts = Timeouts { attempt: timeout, operation: timeout };
    if !is_suite && !plan.oracle.checks.contains(&Property::TESTS) {
        plan.oracle.checks.push(Property::TESTS);
    }
    plan
}

/// A template with a single command: the target's `test` or `tests`. None if the target has neither key.
fn only(workload: &Workload) -> Option<Template> {
    let server = workload.target.server()?;
    let test = |run| TestCommand::shell("test", CommandKind::Singleton, Some(NodeId(1)), run);
    let command = server.test.as_ref().map(|it| test(&it.run)).or_else(|| server.suite())?;
    Some(Template { name: command.name.clone(), commands: vec![command], env: BTreeMap::new() })
}

fn sample(workload: &Workload, rng: &mut Rng) -> Option<Template> {
    use CommandKind::{Anytime, Eventually, Finally, First, Parallel, Serial, Singleton};
    let mut templates: BTreeMap<&str, BTreeMap<&str, Vec<&TemplateFile>>> = BTreeMap::new();
    for file in &workload.templates {
        templates.entry(&file.template).or_default().entry(&file.name).or_default().push(file);
    }
    let templates: Vec<_> = templates.into_iter().collect();
    let (name, files) = rng.pick(&templates)?;
    let all: Vec<TestCommand> =
        files.values().filter_map(|it| command(workload, it, rng)).collect();
    let of = |kinds: &[CommandKind]| -> Vec<TestCommand> {
        all.iter().filter(|it| kinds.contains(&it.kind)).cloned().collect()
    };
    let (mut commands, singletons) = (of(&[Parallel, Serial]), of(&[Singleton]));
    if !singletons.is_empty() && (commands.is_empty() || rng.below(2) == 0) {
        commands = rng.pick(&singletons).cloned().into_iter().collect();
    }
    commands.extend(of(&[Anytime]));
    commands.extend(rng.pick(&of(&[First])).cloned());
    commands.extend(rng.pick(&of(&[Eventually, Finally])).cloned());
    let mut template = Template { name: (*name).to_owned(), commands, env: BTreeMap::new() };
    if !template.has_load()
        && let Some(first) = template.of_kind(First).cloned()
    {
        let firsts = files.values().flatten().filter(|file| file.kind == First);
        let nodes: BTreeSet<_> = firsts.flat_map(|file| nodes_with(workload, file)).collect();
        let others = nodes.into_iter().map(Some).filter(|node| *node != first.node);
        template.commands.extend(others.map(|node| TestCommand { node, ..first.clone() }));
    }
    Some(template)
}

fn nodes_with(workload: &Workload, file: &TemplateFile) -> Vec<NodeId> {
    let Some(server) = workload.target.server() else { return Vec::new() };
    let has_it = |node: &NodeId| {
        Some(server.role_of(*node).map_or("", |role| &role.name)) == file.role.as_deref()
    };
    (1..=workload.nodes).map(NodeId).filter(has_it).collect()
}

/// Samples which of the containers that have a command of this name runs it, for the whole run.
fn command(workload: &Workload, files: &[&TemplateFile], rng: &mut Rng) -> Option<TestCommand> {
    let file = rng.pick(files)?;
    let nodes = nodes_with(workload, file);
    let (name, argv) = (file.name.clone(), vec![file.path.clone()]);
    Some(TestCommand { name, kind: file.kind, node: rng.pick(&nodes).copied(), argv })
}

/// Assigns commands to clients in turn, at random times. A singleton command (a whole test) gets a client of its own.
fn schedule(workload: &Workload, template: &Template, rng: &mut Rng) -> Vec<ClientPlan> {
    use CommandKind::{Anytime, Parallel, Serial, Singleton, Suite};
    let planned = |at, command: &TestCommand| {
        let op = Op { f: command.name.clone(), key: Value::Nil, value: Value::Nil };
        PlannedOperation {
            at,
            op,
            first: None,
            stays: false,
            once: true,
            patient: false,
            direct: false,
        }
    };
    let repeated = template
        .commands
        .iter()
        .filter(|it| matches!(it.kind, Parallel | Serial | Anytime | Suite));
    let repeated: Vec<&TestCommand> = repeated.collect();
    let count = match repeated[..] {
        [] => 0,
        // Use one client, because most test suites break if two instances run against the same database.
        [TestCommand { kind: Suite, .. }] => 1,
        _ => usize::from(workload.clients),
    };
    let (mut clients, mut at) = (vec![ClientPlan { operations: Vec::new() }; count], Nanos::ZERO);
    for client in (0..count).cycle() {
        let Some(command) = rng.pick(&repeated).filter(|_| at < workload.duration) else { break };
        clients[client].operations.push(planned(at, command));
        at += rng.time(Nanos(1)..=workload.every * 2);
    }
    let singleton = template.of_kind(Singleton);
    clients.extend(singleton.map(|it| ClientPlan { operations: vec![planned(Nanos::ZERO, it)] }));
    clients
}

#[cfg(test)]
mod tests {
    use super::CommandKind::{self, Eventually, Finally, First, Parallel, Singleton};
    use super::{Rng, TemplateFile, sample, schedule};
    use crate::load;
    use chaos_plan::plan::server::ServerPlan;
    use std::collections::BTreeSet;

    #[test]
    fn a_run_has_one_template_one_way_to_drive_and_one_ending() {
        let mut workload =
            load("w", "target: raft\nclients: 2\nrate: 9/s", &crate::test_targets()).unwrap();
        let server: ServerPlan = serde_json::from_str(r#"{ "api": "kv", "patience": 1 }"#).unwrap();
        workload.target.system = chaos_plan::plan::System::Server(Box::new(server));
        let names =
            "first_a first_b parallel_driver_a singleton_driver_a anytime_a eventually_a finally_a";
        let files =
            names.split(' ').map(|name| ("big", name)).chain([("small", "serial_driver_b")]);
        let file = |(template, name): (&str, &str)| TemplateFile {
            template: template.to_owned(),
            name: name.to_owned(),
            kind: CommandKind::of_file(name).unwrap(),
            role: None,
            path: format!("{template}/{name}"),
        };
        workload.templates = files.map(file).collect();
        let mut seen = BTreeSet::new();
        for rng in &mut (0..40).map(Rng::new).collect::<Vec<_>>() {
            let template = sample(&workload, rng).unwrap();
            let count = |kinds: &[_]| {
                template.commands.iter().filter(|it| kinds.contains(&it.kind)).count()
            };
            let counts =
                [count(&[First]), count(&[Parallel, Singleton]), count(&[Eventually, Finally])];
            assert_eq!(counts, [usize::from(template.name == "big"); 3]);
            for operation in
                schedule(&workload, &template, rng).iter().flat_map(|it| &it.operations)
            {
                assert!(
                    ![First, Eventually, Finally]
                        .contains(&template.named(&operation.op.f).unwrap().kind)
                );
            }
            seen.extend(template.commands.into_iter().map(|it| it.name));
        }
        assert_eq!(seen.len(), workload.templates.len());
    }
}
