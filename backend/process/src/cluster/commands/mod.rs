//! The test commands of a cluster: starts them, reads their output, and records their results.

mod reporters;
mod running;
mod time_limit;

pub(super) use running::Finished;

use super::context::{Context, News, Source, Timer};
use super::nodes::Nodes;
use crate::antithesis::{self, Writer};
use crate::launcher::{Site, on_host};
use crate::localhost::Localhost;
use crate::python_coverage;
use crate::test_output::{IS_VERBOSE, REPORTERS};
use crate::{Kind, NodeCommand, NodeProcess, User, children};
use chaos_node::{Nanos, NodeId};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::{CommandResult, Note};
use chaos_plan::plan::template::{CommandKind, TestCommand};
use chaos_system::Place;
use reporters::{NamedReports, Reporters, path_on_host};
use running::Running;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use tokio::net::TcpListener;

#[derive(Default)]
pub(super) struct Commands {
    running: BTreeMap<u64, Running>,
    /// Whether any command has ended without passing or failing, for example because it was killed.
    has_unfinished: bool,
    /// The command that ended last.
    last: Option<Finished>,
    /// The network in which `localhost` leads to the nodes. It is created for the first command that needs it.
    localhost: Option<Localhost>,
    /// The results of the project's test suite before the faults.
    baseline: Option<SuiteBaseline>,
    scenario_limit: Nanos,
    count: u64,
    /// The test that began last under `chaos test`, and whether the progress display has been given its name.
    latest_test: Option<String>,
    is_latest_shown: bool,
}

pub(super) struct SuiteBaseline {
    /// The tests that passed in the executions before the faults, if the test runner names its tests.
    pub(super) passed: BTreeSet<String>,
    /// The tests that failed at least once before the faults. They need not pass afterwards.
    pub(super) excluded: BTreeSet<String>,
    /// The duration of the longer of the suite's two executions before the faults.
    pub(super) took: Nanos,
}

impl SuiteBaseline {
    /// The time limit for later executions of the suite.
    fn limit(&self) -> Nanos {
        self.took * 3 + Nanos::from_secs(30)
    }
}

impl Commands {
    /// Starts a test command, as an operation of `client` if one is given. The error says why it did not start.
    pub(super) fn start(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        command: &TestCommand,
        env: &BTreeMap<String, String>,
        client: Option<usize>,
    ) -> Result<(), String> {
        // If the suite was already started before the faults, that execution becomes the client's first operation.
        let mut running = self.running.values_mut();
        if let Some(early) = running.find(|it| it.command.kind == CommandKind::Suite) {
            early.client = client;
            return Ok(());
        }
        let (site, launcher) = (context.site.clone(), context.launcher.clone());
        let node = command.node.unwrap_or(NodeId(1));
        let is_contained = command.node.is_some_and(|node| launcher.is_container(node));
        let start = nodes[node].starts();
        if is_contained && !(nodes[node].runs(start) && launcher.can_exec(&site, node)) {
            return Err(format!("{node} does not run"));
        }
        let inside = command.node.and_then(|node| launcher.exec(&site, node, &command.argv));
        let mut process = inside.unwrap_or_else(|| {
            on_host(launcher.software(), &site, node, &command.argv, Kind::Driver)
        });
        self.count += 1;
        let id = self.count;
        let (mut variables, directory) = (env.clone(), antithesis::directory(site.place(node)));
        if site.spec.target.is_test() && !is_contained {
            python_coverage::enable(&site.spec, &directory, &directory, &mut variables)
                .map_err(|error| format!("cannot record coverage: {error}"))?;
        }
        add_variables(&mut process, site.place(node), command, is_contained, &variables);
        let failed = |error| format!("cannot start `{}`: {error}", command.argv[0]);
        let reports = named_reports(context, nodes, command, &process);
        let directory = site.place(node).data.with_extension("reporters");
        let reporters =
            Reporters::add(&mut process, directory.clone(), &site.arena).map_err(failed)?;
        if command.kind == CommandKind::Scenario {
            reporters::add_python_module(&directory).map_err(failed)?;
        }
        if !is_contained && (site.spec.target.is_test() || command.kind.is_suite()) {
            run_as_caller(&mut process, &site, [&site.place(node).drive, &directory])
                .map_err(failed)?;
        }
        let is_verbose = process.env.iter().any(|(name, _)| name == IS_VERBOSE);
        let spawned = match process.kind {
            Kind::Driver if needs_localhost(&site, command) => {
                self.spawn_on_localhost(&site, &process)
            }
            Kind::Driver => site.arena.spawn_client(&process),
            _ => site.arena.spawn(node, &process),
        };
        // Make the run inconclusive. Otherwise a missing interpreter would silently leave this command untested.
        let mut process =
            spawned.map_err(failed).inspect_err(|why| context.inconclusive(why.clone()))?;
        context.follow(&mut process, Source::Command(id)).map_err(failed)?;
        let process = Rc::new(process);
        if is_contained {
            nodes[node].adopt(&process);
        }
        let timeout = self.timeout(command.kind, context);
        if site.spec.target.is_test() || command.kind == CommandKind::Scenario {
            // The periodic poll becomes rare while nothing else happens, so the timeout needs a timer of its own.
            context.after(timeout + Nanos::from_millis(1), Timer::Commands);
        }
        let mut running = Running::new(
            command.clone(),
            process,
            (context.now(), timeout),
            site.spec.target.is_test(),
        );
        (running.client, running.start) = (client, is_contained.then_some(start));
        (running.reporters, running.is_verbose) = (reporters, is_verbose);
        if let Some((pattern, reports)) = reports {
            running.expect_reports(&pattern, reports);
        }
        self.running.insert(id, running);
        Ok(())
    }

    fn timeout(&self, kind: CommandKind, context: &Context) -> Nanos {
        match (kind, &self.baseline) {
            (CommandKind::Setup, _) => context.launcher.software().habits().boot_timeout,
            (CommandKind::Suite, Some(baseline)) => baseline.limit(),
            (CommandKind::Scenario, _) => self.scenario_limit,
            _ => context.site.spec.sessions.timeouts.operation,
        }
    }

    /// Creates the network of a scenario that may run for the time `limit`, and returns a listener in it.
    pub(super) fn prepare_scenario(
        &mut self,
        site: &Site,
        nodes: &Nodes,
        limit: Nanos,
    ) -> io::Result<TcpListener> {
        let mut routes = published(site);
        for (place, node) in site.places.iter().zip(nodes.iter()) {
            for port in node.listeners().iter().map(SocketAddr::port).chain([place.port(0)]) {
                let address = SocketAddrV4::new(place.ip(), port);
                routes.insert(address, address.into());
            }
        }
        self.scenario_limit = limit;
        self.localhost.insert(Localhost::new(&site.arena, routes)?).listen(&site.arena)
    }

    fn spawn_on_localhost(
        &mut self,
        site: &Site,
        command: &NodeCommand,
    ) -> io::Result<NodeProcess> {
        let localhost = match self.localhost.take() {
            Some(localhost) => localhost,
            None => Localhost::new(&site.arena, published(site))?,
        };
        self.localhost.insert(localhost).spawn(&site.arena, command)
    }

    /// Handles whole lines of a command's output. An error ends the run.
    pub(super) fn printed(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        id: u64,
        bytes: &[u8],
    ) -> Result<(), String> {
        let now = context.now();
        let Some(running) = self.running.get_mut(&id) else { return Ok(()) };
        let (node, prefix) = (running.command.node.unwrap_or(NodeId(1)), running.prefix());
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            nodes[node].output.add(&prefix, &running.logged(line), now);
            running.printed(line);
        }
        if context.site.spec.target.is_test()
            && let Some(test) = running.running_test()
            && self.latest_test.as_ref() != Some(&test)
        {
            (self.latest_test, self.is_latest_shown) = (Some(test), false);
        }
        nodes.within_limits(node)
    }

    /// Enforces the time limits of running commands, and records the result of each command that has ended.
    pub(super) fn poll(&mut self, context: &mut Context, nodes: &mut Nodes) {
        let now = context.now();
        let running = self.running.iter_mut();
        let over: Vec<_> =
            running.filter_map(|(id, running)| Some((*id, running.poll(now)?))).collect();
        for (id, status) in over {
            let running = self.running.remove(&id).expect("it was just seen");
            let (node, client) = (running.command.node.unwrap_or(NodeId(1)), running.client);
            let has_lost_container = running.start.is_some_and(|start| !nodes[node].runs(start));
            let is_noted = !matches!(running.command.kind, CommandKind::Suite | CommandKind::Setup);
            let is_scenario = running.command.kind == CommandKind::Scenario;
            let finished =
                running.end(status, has_lost_container, &context.site.spec.logged_crashes);
            context.read_assertions();
            context.assertions.forget_commands(node);
            let has_finished =
                matches!(finished.end.result, CommandResult::Passed | CommandResult::Failed(_));
            let code = status.code().filter(|_| has_finished);
            if let Some(client) = client {
                context.events.announce(News::Exited { client, code });
            } else if is_scenario {
                context.events.announce(News::ScenarioEnded);
            }
            self.has_unfinished |= !has_finished;
            let tests = finished.tests.iter().cloned().map(Note::Test);
            // Warn that only the exit code was checked, unless an Antithesis SDK or a scenario's faults show that the command tests.
            let is_unreported =
                finished.is_unreported && !is_scenario && !context.assertions.has_sdk();
            let warning = is_unreported.then_some(Note::Diagnostic(Diagnostic::ExitCodeOnly));
            let notes = tests.chain([Note::Command(finished.end.clone())]);
            for note in notes.chain(warning).filter(|_| is_noted) {
                context.record(node, note);
            }
            self.last = Some(finished);
        }
    }

    /// Notes that a command has closed its output, and schedules a check for its exit.
    pub(super) fn closed(&mut self, context: &mut Context, id: u64) {
        self.running.entry(id).and_modify(|running| running.is_closed = true);
        context.after(Nanos::from_millis(1), Timer::Commands);
    }

    pub(super) fn interrupt(&mut self) {
        self.running.values_mut().for_each(Running::interrupt);
    }

    /// Names the test of `chaos test` that has begun since the last call.
    pub(super) fn take_begun(&mut self) -> Option<String> {
        let was_shown = std::mem::replace(&mut self.is_latest_shown, true);
        if was_shown { None } else { self.latest_test.clone() }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn has_unfinished(&self) -> bool {
        self.has_unfinished
    }

    pub(super) fn take_last(&mut self) -> Option<Finished> {
        self.last.take()
    }

    /// How many connections have led from `localhost` to the nodes, if a command has run there.
    pub(super) fn connections(&self) -> Option<u64> {
        self.localhost.as_ref().map(Localhost::connections)
    }

    pub(super) fn baseline(&self) -> Option<&SuiteBaseline> {
        self.baseline.as_ref()
    }

    pub(super) fn set_baseline(&mut self, baseline: SuiteBaseline) {
        self.baseline = Some(baseline);
    }
}

/// Makes a test command run as the user who started chaos, and lets that user write in the `own` directories.
fn run_as_caller(process: &mut NodeCommand, site: &Site, own: [&Path; 2]) -> io::Result<()> {
    process.user = User::Caller;
    let mut existing = own.into_iter().filter(|directory| directory.exists());
    existing.try_for_each(|directory| site.arena.give_to_caller(directory))
}

fn add_variables(
    process: &mut NodeCommand,
    place: &Place,
    command: &TestCommand,
    is_contained: bool,
    env: &BTreeMap<String, String>,
) {
    let output = match is_contained {
        true => PathBuf::from(antithesis::IN_CONTAINER),
        false => antithesis::directory(place),
    };
    let env = antithesis::environment(&output, Writer::Command).into_iter().chain(env.clone());
    // Our pytest plugin is a file of the host, so pytest in a container must print the outcome of each test instead.
    let names_tests = if is_contained { ("PYTEST_ADDOPTS", "-rfEps") } else { (REPORTERS, "1") };
    process
        .env
        .extend(command.kind.is_suite().then(|| (names_tests.0.into(), names_tests.1.into())));
    process.env.extend(env.map(|(name, value)| (name.into(), value.into())));
}

/// The user's glob for the JUnit XML reports of a command that is about to start, and where chaos finds them.
fn named_reports(
    context: &Context,
    nodes: &Nodes,
    command: &TestCommand,
    process: &NodeCommand,
) -> Option<(String, NamedReports)> {
    let pattern = context.site.spec.target.test_results()?;
    if command.kind == CommandKind::Setup {
        return None;
    }
    let path = if let Some(node) = command.node
        && let Some(directory) = context.launcher.working_directory(node)
    {
        // The node's top process belongs to chaos, so use its child's root. If the container died, no file is found.
        let first = nodes[node].leaders().into_iter().flat_map(children).next().unwrap_or(0);
        format!("/proc/{first}/root/{}", directory.join(pattern).display()).into()
    } else {
        path_on_host(process, &context.site.arena, Path::new(pattern))
    };
    Some((pattern.to_owned(), NamedReports::new(path)))
}

/// Whether a command must reach the nodes through `localhost`. Other commands use the nodes' own addresses.
fn needs_localhost(site: &Site, command: &TestCommand) -> bool {
    let is_compose = site.spec.target.server().is_some_and(|it| it.compose.is_some());
    command.kind.is_suite() || (command.kind == CommandKind::Setup && is_compose)
}

/// Maps ports on `localhost` to nodes: the ports that a Compose project publishes, or else the port of each role.
fn published(site: &Site) -> BTreeMap<SocketAddrV4, SocketAddr> {
    let server = site.spec.target.server();
    let compose = server.and_then(|it| it.compose.as_ref());
    let own = site.places.iter().take(if compose.is_some() { 1 } else { usize::MAX });
    let mut ports: BTreeMap<_, _> = own.rev().map(|it| (it.port(0), it.socket(0))).collect();
    for port in compose.into_iter().flat_map(|it| &it.published) {
        let node = server.and_then(|it| it.node_named(&port.service));
        ports.extend(node.map(|node| (port.host, (site.place(node).ip(), port.port).into())));
    }
    ports.into_iter().map(|(port, to)| (SocketAddrV4::new(Ipv4Addr::LOCALHOST, port), to)).collect()
}
