//! A server of the user's own, which a workload describes by commands and rules.
//!
//! ```yaml
//! target:
//!   run: ./start.sh            # starts a node
//!   client: ./client.py        # or rules, `redis` or `maelstrom`
//!   api: kv
//!   leader: 'became leader at term (\d+)'
//! ```

mod assignments;
#[cfg(backend)]
pub mod env_files;
pub mod maelstrom;
mod members;
mod promises;
mod redis;
mod roles;
mod rules;

pub use roles::addresses_of;
pub(crate) use rules::preview;

use crate::platform::antithesis;
use chaos::crash_reports::matching_form;
use chaos::election;
use chaos::known_secrets::KnownSecrets;
use chaos::plan::TargetPlan;
use chaos::plan::own::NO_API;
use chaos::plan::server::{ClientRules, Mistake, NAME, PYTHON_UNBUFFERED, ServerPlan, User};
use chaos::plan::template::Templates;
use chaos_node::behaviour::Api;
use chaos_node::{
    APIS, ConfigError, KEY_VALUE, KEY_VALUE_AND_WHO, LOG, Nanos, Options, Profile, SET,
};
use chaos_system::{
    Client, Heard, Launch, Place, Process, Program, Promise, Runner, System, Witness,
};
use promises::Promises;
use regex_lite::Regex;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};

/// The user's server.
#[derive(Debug)]
pub struct Server {
    plan: Arc<ServerPlan>,
    api: &'static Profile,
    ready: Option<Regex>,
    /// The same by the name of a role.
    ready_of: BTreeMap<String, Regex>,
    ids: rules::Clusters,
    promises: Promises,
    /// The variables that its commands set themselves.
    assigned: OnceLock<Vec<assignments::Variable>>,
}

impl Server {
    /// # Errors
    /// The first mistake in the plan.
    pub fn new(plan: &ServerPlan) -> Result<Server, Mistake> {
        let without_api = plan.own_operations.read.is_some().then_some(&&NO_API);
        let Some(api) = APIS.iter().chain(without_api).find(|api| api.name == plan.api) else {
            let known: Vec<&str> = APIS.iter().map(|api| api.name).collect();
            let message =
                format!("unknown API `{}`, expected one of: {}", plan.api, known.join(", "));
            return Err(Mistake { key: "api", message });
        };
        let api = match &plan.client {
            ClientRules::Http(rules) if api.name == KEY_VALUE.name && rules.tells_leader() => {
                &KEY_VALUE_AND_WHO
            }
            _ => *api,
        };
        let api = plan.own_operations.extend(api);
        election::Rules::new(plan)?;
        members::check(plan)?;
        let client = match &plan.client {
            ClientRules::None
                if !plan.has_containers()
                    && !plan.is_election()
                    && plan.test.is_none()
                    && plan.templates.is_none()
                    && plan.tests.is_none()
                    && !plan.has_scenario =>
            {
                Err("it is missing".to_owned())
            }
            ClientRules::Maelstrom if plan.has_containers() => {
                Err("nodes for Maelstrom cannot run in containers".to_owned())
            }
            ClientRules::None | ClientRules::Program(_) => Ok(()),
            ClientRules::Http(rules) => Ok(rules::check(plan, rules, api)?),
            ClientRules::Redis => redis::check(api),
            ClientRules::Maelstrom => maelstrom::check(api),
        };
        client.map_err(|message| Mistake { key: "client", message })?;
        let ready = pattern("ready", &plan.ready)?;
        rules::setup::check(plan).map_err(|message| Mistake { key: "setup", message })?;
        check_suite(plan).map_err(|message| Mistake { key: "tests", message })?;
        if let Some(name) = plan.variables().find(|name| variable(name).is_none()) {
            let message = format!(
                "the variable `{name}` is not set: export it before you start chaos, or capture it in `setup`"
            );
            return Err(Mistake { key: "env", message });
        }
        check_tests(plan)
            .map_err(|message| Mistake { key: "templates", message: message.to_owned() })?;
        check_ports(plan).map_err(|message| Mistake { key: "port", message })?;
        check_containers(plan).map_err(|message| Mistake { key: "image", message })?;
        let ready_of = roles::read(plan).map_err(|message| Mistake { key: "roles", message })?;
        Ok(Server {
            plan: Arc::new(plan.clone()),
            api,
            ready,
            ready_of,
            promises: Promises::read(&plan.promises)
                .map_err(|message| Mistake { key: "promises", message })?,
            ids: rules::Clusters::default(),
            assigned: OnceLock::new(),
        })
    }

    fn setup(&self, at: &Place) -> rules::setup::Setup {
        rules::setup::Setup { plan: self.plan.clone(), learned: self.ids.of(at) }
    }

    fn node(&self, run: &str, at: &Place) -> Launch {
        let node = match &self.plan.client {
            ClientRules::Maelstrom => maelstrom::launch(run, self.api, at, self.shell("", at)),
            _ => self.shell(run, at),
        };
        let member = members::of(&self.plan, at, at.node);
        let mut node = node
            .env("CHAOS_ID", at.node.to_string())
            .env("CHAOS_IP", member.ip.to_string())
            .env("CHAOS_NUMBER", member.fill("${number}"))
            .env("CHAOS_INDEX", member.fill("${index}"))
            .env("CHAOS_NAME", member.name)
            .env("CHAOS_DATA", at.data.to_string_lossy())
            .env("CHAOS_SHARED", at.drive.to_string_lossy());
        node.env
            .extend(antithesis::environment(&antithesis::directory(at), antithesis::Writer::Node));
        let role = self.plan.role_of(at.node);
        // Python holds back what it prints into a pipe, and a kill would lose it. The output of a Maelstrom node is its protocol,
        // and a redirected one may be data.
        let node = match self.plan.client != ClientRules::Maelstrom && !redirects_output(run) {
            true => node.env("PYTHONUNBUFFERED", PYTHON_UNBUFFERED),
            false => node,
        };
        let user = role.map_or(self.plan.user, |role| role.user);
        Launch { processes: vec![node], ordinary_user: user == User::Ordinary, ..Launch::default() }
    }

    /// A command of the user's, with what each program of a cluster must know.
    fn shell(&self, command: &str, at: &Place) -> Process {
        let process = Process::new("sh").args(["-c", &direct(command)]);
        Process { env: environment(&self.plan, at), beside_chaos: true, ..process }
    }
}

/// The variables that nodes and clients have in common.
fn environment(plan: &ServerPlan, at: &Place) -> Vec<(String, String)> {
    let ports =
        [("CHAOS_PORT", at.port(0)), ("CHAOS_PEER_PORT", members::of(plan, at, at.node).peer_port)];
    let mut env = Vec::from(ports.map(|(name, port)| (name.to_owned(), port.to_string())));
    env.extend(members::lists(plan, at));
    env.extend(roles::addresses(plan, at));
    env.extend(plan.env.iter().filter_map(|name| Some((name.clone(), variable(name)?))));
    env
}

#[allow(
    clippy::disallowed_methods,
    reason = "secrets belong into the environment, not into workloads"
)]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

#[allow(clippy::disallowed_methods, reason = "a key in Base64 may look like a path")]
fn is_existing_path(value: &str) -> bool {
    value.starts_with('/') && std::path::Path::new(value).exists()
}

fn check_tests(plan: &ServerPlan) -> Result<(), &'static str> {
    let has_nodes = plan.run.is_some() || !plan.roles.is_empty() || plan.has_containers();
    match &plan.templates {
        _ if plan.test.is_some()
            && (has_nodes || !plan.client.is_none() || plan.templates.is_some()) =>
        {
            Err("a `test` runs by itself: remove the other keys of the target, except for `env`")
        }
        Some(Templates::InImages(_)) if !plan.has_containers() => {
            Err("the target has no images: name the directory of the `templates`")
        }
        Some(Templates::InImages(true) | Templates::Directory(_)) if !plan.client.is_none() => {
            Err("`templates` and `client` exclude each other: remove one of them")
        }
        _ => Ok(()),
    }
}

fn check_suite(plan: &ServerPlan) -> Result<(), String> {
    let Some(suite) = &plan.tests else { return Ok(()) };
    if !plan.client.is_none() || plan.test.is_some() || plan.templates.is_some() {
        return Err(
            "`tests` are the load, so they exclude `client`, `test` and `templates`: remove one"
                .to_owned(),
        );
    } else if suite.run().trim().is_empty() {
        return Err("the command of `tests` is empty".to_owned());
    }
    suite.node().map_or(Ok(()), |name| roles::check_name(plan, name))
}

fn check_ports(plan: &ServerPlan) -> Result<(), String> {
    match plan.ports().next() {
        Some(_) if plan.client == ClientRules::Maelstrom => {
            Err("nodes for Maelstrom have no `port`".to_owned())
        }
        _ if plan.ports().any(|port| port == 0) => {
            Err("expected a port from 1 to 65535, found 0".to_owned())
        }
        _ => Ok(()),
    }
}

fn check_containers(plan: &ServerPlan) -> Result<(), String> {
    let own = (&plan.image, &plan.build, plan.user);
    let roles = plan.roles.iter().map(|role| (&role.image, &role.build, role.user));
    let mut contained = roles.chain([own]).filter(|it| it.0.is_some() || it.1.is_some());
    match contained.any(|(_, _, user)| user != User::Own) {
        true => Err("the key `user` does not work with an image".to_owned()),
        false => Ok(()),
    }
}

fn pattern(key: &'static str, text: &Option<String>) -> Result<Option<Regex>, Mistake> {
    let parsed = text.as_deref().map(Regex::new).transpose();
    parsed.map_err(|error| Mistake { key, message: format!("not a regular expression: {error}") })
}

impl System for Server {
    fn name(&self) -> &str {
        NAME
    }

    fn about(&self) -> &str {
        "a server of your own: see `chaos help server`"
    }

    fn profile(&self) -> Profile {
        if self.plan.test.is_some() {
            Profile { checks: &["tests"], model: None, ..*self.api }
        } else if self.plan.client.is_none() {
            Profile { checks: &["no-crash"], model: None, ..*self.api }
        } else {
            *self.api
        }
    }

    fn check(&self, options: &Options, nodes: u16) -> Result<(), ConfigError> {
        match self.plan.client {
            ClientRules::Maelstrom => maelstrom::check_options(self.api, options, nodes),
            _ if self.plan.test.is_some() || self.plan.tests.is_some() => {
                options.known(&[TargetPlan::TEST_RESULTS])
            }
            _ => options.known(&[]),
        }
    }

    fn programs(&self) -> Vec<Program> {
        let shell = Program { name: "sh".to_owned(), package: None, folders: Vec::new() };
        if self.plan.is_self_contained() { Vec::new() } else { vec![shell] }
    }

    fn min_nodes(&self) -> u16 {
        self.plan.listed_nodes().map(|count| count as u16).or(self.plan.nodes()).unwrap_or(1)
    }

    fn version(&self) -> Option<Process> {
        Some(Process::new("sh").args(["-c", self.plan.version.as_deref()?]))
    }

    fn launch(&self, at: &Place) -> Launch {
        let of_role = self.plan.role_of(at.node).map(|role| &role.run);
        self.node(of_role.or(self.plan.run.as_ref()).map_or("", String::as_str), at)
    }

    fn launch_upgraded(&self, at: &Place) -> Launch {
        self.plan.upgrade_of(at.node).map_or_else(|| self.launch(at), |run| self.node(run, at))
    }

    fn hear(&self, line: &str, at: &Place) -> Vec<Heard> {
        let of_role = self.plan.role_of(at.node).and_then(|role| self.ready_of.get(&role.name));
        let ready = match self.plan.client {
            ClientRules::Maelstrom => line == maelstrom::bridge::READY,
            _ => of_role
                .or(self.ready.as_ref())
                .is_some_and(|ready| matching_form(ready, line).is_some()),
        };
        let ready = ready.then_some(Heard::Ready);
        let observed = self.promises.of(line);
        ready.into_iter().chain(observed.map(Heard::Observed)).collect()
    }

    fn announces(&self) -> bool {
        self.ready.is_some() || self.plan.client == ClientRules::Maelstrom
    }

    fn awaited(&self) -> &'static str {
        match self.plan.client {
            ClientRules::Maelstrom => "did not respond to `init`",
            _ => "was not ready",
        }
    }

    fn surroundings(
        &self,
        cluster: &[Place],
        seed: u64,
        witness: Witness,
    ) -> io::Result<Option<Promise<'static, ()>>> {
        match self.plan.client {
            ClientRules::Maelstrom => maelstrom::open(cluster, seed, witness),
            _ => {
                self.ids.begin(&cluster[0]);
                Ok(None)
            }
        }
    }

    fn set_up<'a>(
        &'a self,
        step: usize,
        output: &'a str,
        cluster: &'a [Place],
    ) -> Promise<'a, io::Result<String>> {
        Box::pin(async move { self.setup(&cluster[0]).step(step, output, cluster).await })
    }

    fn captured(&self, cluster: &[Place]) -> Vec<(String, String)> {
        self.ids.captured(&cluster[0])
    }

    fn secrets(&self, cluster: &[Place]) -> Vec<String> {
        let mut known = KnownSecrets::default();
        for name in self.plan.variables() {
            if let Some(value) = variable(name).filter(|value| !is_existing_path(value)) {
                known.add_variable(name, &value);
            }
        }
        let headers = self.plan.http().into_iter().flat_map(|rules| &rules.headers);
        for (name, value) in headers.chain(self.plan.test.iter().flat_map(|test| &test.variables)) {
            if !value.contains("${") {
                known.add_named(name, value);
            }
        }
        for (name, value) in self.assigned.get_or_init(|| assignments::of(&self.plan)) {
            known.add_named(name, value);
        }
        for value in cluster.first().map_or_default(|at| self.ids.issued(at)) {
            known.add(&value);
        }
        known.into_texts()
    }

    fn connect<'a>(&'a self, to: &'a Place) -> Promise<'a, io::Result<Box<dyn Client>>> {
        match &self.plan.client {
            ClientRules::Redis => redis::connect(&self.plan, to),
            ClientRules::Maelstrom => maelstrom::connect(self.api, to),
            ClientRules::Http(_) => {
                let cluster = Vec::from_iter(to.nodes().map(|node| to.of(node)));
                rules::connect(self.setup(to), self.api, to, &cluster, None, None)
            }
            ClientRules::None | ClientRules::Program(_) => {
                Box::pin(async { Err(io::Error::other("it has no client of its own")) })
            }
        }
    }

    fn connect_in<'a>(
        &'a self,
        to: &'a Place,
        cluster: &'a [Place],
        runner: Runner,
    ) -> Promise<'a, io::Result<Box<dyn Client>>> {
        let Some(rules) = self.plan.http() else { return self.connect(to) };
        let has_commands = self.plan.setup.iter().any(|step| step.detailed().run.is_some());
        let shell = has_commands.then(|| {
            let first = self.launch(&cluster[0]).processes.into_iter().next();
            let env = first.map_or_default(|process| process.env);
            rules::setup::Shell { runner: runner.clone(), env }
        });
        let commands = (!rules.command.is_empty())
            .then(|| rules::Commands::new(&self.plan, to, cluster, runner));
        rules::connect(self.setup(to), self.api, to, cluster, commands, shell)
    }

    /// Few servers have all operations of an API. These are the ones with a rule, or else one that
    /// reads and one that writes.
    fn offers(&self, f: &str) -> bool {
        match &self.plan.client {
            ClientRules::None => false,
            ClientRules::Http(rules) => rules::offers(rules, f),
            ClientRules::Redis => redis::command(f).is_some(),
            ClientRules::Maelstrom => maelstrom::offers(self.api, f),
            ClientRules::Program(_) if self.api.write.is_none() || self.api.name == SET.name => {
                true
            }
            ClientRules::Program(_) => f == self.api.read || self.api.write == Some(f),
        }
    }

    fn can(&self, f: &str) -> bool {
        matches!(self.plan.client, ClientRules::Program(_)) || self.offers(f)
    }

    fn client(&self, at: &Place) -> Option<Process> {
        match &self.plan.client {
            ClientRules::Program(command) => Some(self.shell(command, at)),
            _ => None,
        }
    }

    fn tells_leaders(&self) -> bool {
        self.plan.reports_leaders()
    }

    fn needs_trial(&self) -> bool {
        let is_tried = self.api.name != LOG.name || self.plan.http().is_some();
        // The probe needs a key for itself.
        is_tried && Api::of(self.api).probe.is_some() && !self.plan.has_one_key()
    }

    fn patience(&self) -> Nanos {
        self.plan.patience
    }

    fn clusters_per_processor(&self) -> usize {
        if self.plan.has_containers() { 1 } else { 3 }
    }
}

/// Whether the last command of a script sends its standard output to a file.
fn redirects_output(script: &str) -> bool {
    let last = script.trim().rsplit([';', '\n']).flat_map(|line| line.rsplit("&&")).next();
    let command = last.unwrap_or_default().replace(">>", ">");
    let mut arrows = command.match_indices('>');
    arrows.any(|(at, _)| !command[..at].ends_with(" 2") && !command[at..].starts_with(">&"))
}

/// Lets a simple command take the place of its shell, so that faults meet the program itself.
fn direct(command: &str) -> String {
    let first = command.split_whitespace().next().unwrap_or_default();
    let is_program =
        first.contains(['/', '.', '-']) || ["python3", "java", "node"].contains(&first);
    match is_program && !command.contains([';', '&', '|', '(', '{', '\n', '=']) {
        true => format!("exec {command}"),
        false => command.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::redirects_output;

    #[test]
    fn only_the_standard_output_of_the_last_command_counts_as_redirected() {
        for script in ["a > log", "b; exec a >>log 2>&1\n", "b && a 1> log", "a --n2> log"] {
            assert!(redirects_output(script), "{script}");
        }
        for script in ["a", "a 2>> log", "a >&2", "b > conf && a", "b > conf\na 2>&1 | c"] {
            assert!(!redirects_output(script), "{script}");
        }
    }
}
