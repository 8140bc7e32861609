//! The key `target` of a workload file: a known system with its settings, or a server of the user's own.

use super::defaults::Defaults;
use chaos_node::{ConfigError, KEY_VALUE, Nanos, Options, SUBMIT, Value};
use chaos_notation::units::{Bytes, OneOf, Time};
use chaos_notation::{Diagnostic, Document, Location, Spanned, Tree, did_you_mean};
use chaos_plan::plan::System;
use chaos_plan::plan::members::{FirstBoot, LocalPorts, NodeNames, Peers};
use chaos_plan::plan::own::OwnOperations;
use chaos_plan::plan::server::{
    self, ClientRules, ComposePlan, Mistake, RolePlan, ServerPlan, StatusRequest, User,
};
use chaos_plan::plan::setup::SetupStep;
use chaos_plan::plan::template::{Suite, Templates, TestPlan};
use chaos_plan::plan::{MOST_NODES, TargetPlan};
use chaos_plan::targets::{OptionValues, Subject, Targets};
use chaos_plan::validation::check_size;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, MapAccess, Visitor};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// How long a cluster may take until it serves, by default.
const BOOT: Nanos = Nanos::from_secs(10);
const BOOT_OF_CONTAINERS: Nanos = Nanos::from_secs(60);

/// The system under test: its name, or a map with its name and settings.
#[derive(Debug)]
pub(super) enum TargetFile {
    Name(String),
    Settings(Box<TargetSettings>),
}

/// A target with settings.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TargetSettings {
    /// The name of a built-in target (see `chaos list`).
    name: Option<Spanned<String>>,
    /// The shell command that starts a node of your own server (`chaos help servers`). `chaos run FILE -- COMMAND`
    /// overrides it.
    run: Option<Spanned<String>>,
    /// Instead of `run`: a Compose file, or several that override each other in order. chaos looks beside the workload
    /// file, and then in the working directory.
    compose: Option<Spanned<OneOf<String>>>,
    /// The Compose service that clients talk to, or several that form a cluster: by default the only service that
    /// publishes a port.
    service: Option<Spanned<OneOf<String>>>,
    /// The profiles of the Compose project to enable.
    profiles: Option<Spanned<Vec<String>>>,
    /// Compose services to leave out. The other services do not wait for them.
    without: Option<Spanned<Vec<String>>>,
    /// The memory that all nodes and their files share in an exact run: 2GiB by default, or up to 16GiB to fit
    /// containers' limits.
    memory: Option<Bytes>,
    /// The size of a node's disk in an exact run with disk faults: by default 1GiB, or the value of `memory` for
    /// containers.
    disk: Option<Bytes>,
    /// The container image in which nodes run. Then `run` is optional, and replaces the image's entrypoint.
    image: Option<String>,
    /// The directory with the Dockerfile of the nodes' image, such as `.`.
    build: Option<String>,
    /// What was read of the Compose project.
    #[serde(skip)]
    project: Option<(ComposePlan, Nanos)>,
    /// Whether the workload has a `scenario`.
    #[serde(skip)]
    has_scenario: bool,
    #[serde(skip)]
    own_operations: OwnOperations,
    /// Starts the nodes one by one, for a cluster that forms by joining. A node without data gets extra arguments in
    /// `CHAOS_FIRST_BOOT` (`chaos help jepsen`).
    first_boot: Option<Spanned<FirstBoot>>,
    /// Whether the standard output of nodes is a terminal. Set it if log lines arrive late.
    terminal: Option<bool>,
    /// How clients talk to your server: the command of a client program, `redis`, `maelstrom`, or a map of rules
    /// (`chaos help clients`).
    client: Option<Spanned<ClientRules>>,
    /// Commands and requests that run in each new cluster once its services are healthy, such as migrations.
    setup: Option<Spanned<Vec<SetupStep>>>,
    /// Instead of `client`: your own test suite, such as `pytest tests/e2e`. A test that passes twice before the faults
    /// must pass after them.
    tests: Option<Spanned<Suite>>,
    /// A path or glob for the JUnit XML that `tests` or `test` writes. XML without any test counts as a failure.
    test_results: Option<Spanned<String>>,
    /// The client API of your server (see `chaos list`): `kv` by default, or `submit` if the client has a rule for
    /// `submit`. With `none`, you define all `operations`.
    api: Option<Spanned<String>>,
    /// A regular expression for the line that a node logs when it becomes leader. The first capture group is the term.
    leader: Option<Spanned<String>>,
    /// A regular expression for the line that a node logs when it accepts a leader. The first unnamed capture group is
    /// the leader's name or address.
    follows: Option<Spanned<String>>,
    /// A regular expression for the line that a leader logs when it steps down. The first capture group is the new
    /// term.
    steps_down: Option<Spanned<String>>,
    /// An HTTP request that asks each node for the leader, ten times a second.
    status: Option<Spanned<StatusRequest>>,
    /// Your program's names for its nodes: a list, or a template such as `node${index}` for `node0`, `node1` and so on.
    names: Option<Spanned<NodeNames>>,
    /// The format of each node in `CHAOS_PEERS` and `CHAOS_CLUSTER`: `${ip}:${port}` by default (`chaos help servers`).
    peers: Option<Spanned<Peers>>,
    /// For nodes that find each other on 127.0.0.1: the port of each node, as in `[8001, 8002, 8003]`.
    localhost: Option<Spanned<Vec<LocalPorts>>>,
    /// A regular expression for the line that a node logs when it is ready. By default chaos waits until a read gets a
    /// response.
    ready: Option<Spanned<String>>,
    /// Your server's port for clients, if it is fixed. By default chaos chooses one, and passes it in `CHAOS_PORT`.
    port: Option<Spanned<u16>>,
    /// How long your cluster may take to boot: 10s by default, and at least 60s with containers.
    patience: Option<Time>,
    /// The user that nodes run as: `own` (the default) appears as root, and `ordinary` is unprivileged.
    user: Option<User>,
    /// The new version for the fault `upgrade`: a command, an image or a Compose file (`chaos help operators`).
    upgrade: Option<String>,
    /// A command that prints the version of your server, for the report.
    version: Option<String>,
    /// Environment variables that chaos passes on to nodes and client programs, such as `[TOKEN]`.
    #[serde(default)]
    env: Vec<String>,
    /// Log lines that a node must never contradict (`chaos help invariants`). With `'at term (\d+)': term >= $1`, a
    /// node's logged term must never decrease.
    #[serde(default)]
    promises: BTreeMap<String, String>,
    /// Instead of `run`: groups of nodes that differ, such as app servers and their database. Clients talk to the first
    /// role.
    roles: Option<Spanned<Vec<RolePlan>>>,
    /// Instead of `client`: a directory of Antithesis test templates. By default chaos runs the templates in the
    /// container images, and `false` prevents that.
    templates: Option<Spanned<Templates>>,
    /// Instead of `run` and `client`: a test command that must exit with 0 (`chaos help tests`).
    test: Option<Spanned<TestPlan>>,
    /// A deliberate bug to turn on in the target (see `chaos list`).
    mutant: Option<Spanned<String>>,
    /// The command of another executable, such as an older build of chaos, that runs each node of a Rust protocol.
    program: Option<Spanned<Vec<String>>>,
    /// The settings of a built-in target: see its README.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    options: BTreeMap<String, Spanned<Value>>,
}

impl TargetSettings {
    fn api(&self) -> &str {
        match (&self.api, self.client.as_ref().map(|client| &client.value)) {
            (Some(api), _) => &api.value,
            (None, Some(ClientRules::Http(rules)))
                if rules.operations().contains_key(SUBMIT.name) =>
            {
                SUBMIT.name
            }
            (None, _) => KEY_VALUE.name,
        }
    }

    fn describes_election(&self) -> bool {
        self.leader.is_some()
            || self.follows.is_some()
            || self.steps_down.is_some()
            || self.status.is_some()
    }

    /// The location in the file of the key that a [`Mistake`] names.
    fn place_of(&self, key: &str) -> Option<Location> {
        fn place<T>(key: &Option<Spanned<T>>) -> Option<Location> {
            key.as_ref().map(|it| it.place)
        }
        match key {
            "api" => place(&self.api),
            "leader" => place(&self.leader),
            "follows" => place(&self.follows),
            "steps_down" => place(&self.steps_down),
            "status" => place(&self.status),
            "names" => place(&self.names),
            "first_boot" => place(&self.first_boot),
            "peers" => place(&self.peers),
            "localhost" => place(&self.localhost),
            "ready" => place(&self.ready),
            "port" => place(&self.port),
            "roles" => place(&self.roles),
            "client" => place(&self.client),
            "templates" => place(&self.templates),
            "setup" => place(&self.setup),
            "tests" => place(&self.tests),
            _ => None,
        }
    }

    fn needs_no_client(&self) -> bool {
        self.has_containers()
            || self.test.is_some()
            || self.templates.is_some()
            || self.tests.is_some()
            || (self.has_scenario && (self.run.is_some() || self.roles.is_some()))
    }

    fn has_containers(&self) -> bool {
        let mut roles = self.roles.iter().flat_map(|roles| &roles.value);
        self.compose.is_some()
            || self.image.is_some()
            || self.build.is_some()
            || roles.any(|role| role.image.is_some() || role.build.is_some())
    }
}

impl TargetFile {
    pub(super) fn set_scenario(&mut self, has_scenario: bool) {
        if let TargetFile::Settings(settings) = self {
            settings.has_scenario = has_scenario;
        }
    }

    /// Adds or replaces target options. `place` is the location of the target in the file.
    pub(super) fn add_options(
        &mut self,
        options: BTreeMap<String, Spanned<Value>>,
        place: Location,
    ) {
        match self {
            TargetFile::Settings(settings) => settings.options.extend(options),
            TargetFile::Name(name) => {
                let name = Some(Spanned { value: std::mem::take(name), place });
                *self = TargetFile::Settings(Box::new(TargetSettings {
                    name,
                    options,
                    ..TargetSettings::default()
                }));
            }
        }
    }

    /// The name of the target's client API, if its client (a program or request rules) allows user-defined operations.
    pub(super) fn open_api(&self) -> Option<&str> {
        let TargetFile::Settings(settings) = self else { return None };
        matches!(settings.client.as_ref()?.value, ClientRules::Program(_) | ClientRules::Http(_))
            .then(|| settings.api())
    }

    pub(super) fn add_operations(&mut self, own: &OwnOperations) {
        if let TargetFile::Settings(settings) = self {
            settings.own_operations.clone_from(own);
        }
    }

    pub(super) fn defaults(&self) -> Defaults {
        let TargetFile::Settings(settings) = self else { return Defaults::USUAL };
        let usual = if settings.has_containers() { Defaults::CONTAINERS } else { Defaults::USUAL };
        let listed = settings.localhost.as_ref().map(|it| it.value.len());
        let listed = listed.or_else(|| settings.names.as_ref()?.value.count());
        let nodes = listed.map_or(usual.nodes, |count| count.clamp(1, MOST_NODES.into()) as u16);
        let usual = Defaults { nodes, ..usual };
        match settings.client {
            _ if settings.test.is_some() => Defaults::TEST,
            None if settings.needs_no_client() => usual.for_commands(),
            None if settings.describes_election() => usual.for_election(),
            Some(Spanned { value: ClientRules::Http(ref rules), .. })
                if !rules.command.is_empty() =>
            {
                usual.for_command_client()
            }
            _ => usual,
        }
    }

    /// The number of nodes, if roles decide it.
    pub(super) fn nodes(&self) -> Option<u16> {
        let TargetFile::Settings(settings) = self else { return None };
        settings.roles.as_ref()?.value.iter().map(|role| role.nodes).reduce(u16::saturating_add)
    }
}

impl<'de> Deserialize<'de> for TargetFile {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TargetFile, D::Error> {
        deserializer.deserialize_any(TargetVisitor)
    }
}

/// Deserializes a target from a name or a map. An untagged enum would too, but its errors have no location.
struct TargetVisitor;

impl<'de> Visitor<'de> for TargetVisitor {
    type Value = TargetFile;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a target's name, or a map with its `name`")
    }

    fn visit_str<E>(self, name: &str) -> Result<TargetFile, E> {
        Ok(TargetFile::Name(name.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TargetFile, A::Error> {
        let settings = TargetSettings::deserialize(MapAccessDeserializer::new(map));
        settings.map(Box::new).map(TargetFile::Settings)
    }
}

impl JsonSchema for TargetFile {
    fn schema_name() -> Cow<'static, str> {
        "Target".into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let settings = generator.subschema_for::<TargetSettings>();
        json_schema!({
            "description": "the system under test: its name, or a map with its name and settings",
            "anyOf": [{ "type": "string" }, settings]
        })
    }
}

pub(super) struct TargetReader<'a> {
    pub(super) document: Document<'a>,
    pub(super) targets: &'a Targets,
}

impl TargetReader<'_> {
    /// Turns the services of a Compose project into roles.
    pub(super) fn read_project(&self, target: &mut TargetFile) -> Result<(), Diagnostic> {
        let TargetFile::Settings(raw) = target else { return Ok(()) };
        let service = raw.service.as_ref().map(|service| service.place);
        let Some(Spanned { value: OneOf(files), place }) = raw.compose.clone() else {
            let stray =
                service.or(raw.profiles.as_ref().or(raw.without.as_ref()).map(|it| it.place));
            let message = "this key belongs to a Compose project: add `compose: compose.yaml`";
            return stray.map_or(Ok(()), |it| Err(self.document.mistake(it, message.to_owned())));
        };
        let others = [
            ("run", raw.run.is_some()),
            ("roles", raw.roles.is_some()),
            ("image", raw.image.is_some()),
            ("build", raw.build.is_some()),
            ("user", raw.user.is_some()),
        ];
        if let Some((key, _)) = others.into_iter().find(|(_, is_set)| *is_set) {
            let message = format!("the Compose file says how nodes start: remove `{key}`");
            return Err(self.document.mistake(place, message));
        }
        let named = ComposePlan {
            upgrade: raw.upgrade.take(),
            files,
            profiles: raw.profiles.clone().map_or_default(|it| it.value),
            serving: raw.service.clone().map_or_default(|it| it.value.0),
            without: raw.without.clone().map_or_default(|it| it.value),
            ..ComposePlan::default()
        };
        let mistake = |Mistake { key, message }| {
            self.document.mistake(service.filter(|_| key == "service").unwrap_or(place), message)
        };
        let mut project = self.targets.project(self.document.name, named).map_err(mistake)?;
        if raw.client.is_some() && project.plan.serving.is_empty() {
            let names: Vec<&str> = project.roles.iter().map(|role| role.name.as_str()).collect();
            let names = names.join(", ");
            let message =
                format!("which service do clients talk to? Add `service:` with one of: {names}");
            return Err(self.document.mistake(place, message));
        }
        if raw.setup.is_none() && raw.tests.is_none() && !raw.has_scenario {
            // Only `setup`, `tests` and a scenario use published ports. Listing them would change the hashes of saved plans.
            project.plan.published.clear();
        }
        // The target's `ready` is for the services that clients talk to.
        let ready = raw.ready.take().map(|ready| ready.value);
        let serving = project.roles.iter_mut().take(project.plan.serving.len().max(1));
        serving.for_each(|role| role.ready.clone_from(&ready));
        raw.roles = Some(Spanned { value: project.roles, place });
        raw.project = Some((project.plan, project.start_period));
        Ok(())
    }

    /// Validates the target. Returns it with the first value of each option, and all values that each option lists.
    pub(super) fn target(
        &self,
        raw: Option<Spanned<TargetFile>>,
        sizes: &[u16],
    ) -> Result<(TargetPlan, Subject, OptionValues), Diagnostic> {
        let (unknown, only) = (Location::UNKNOWN, self.targets.only().map(Subject::name));
        let only = only.map(|name| TargetFile::Name(name.to_owned()));
        let only = only.map(|value| Spanned { value, place: unknown });
        let Some(Spanned { value, place }) = raw.or(only) else {
            return Err(self.document.missing("target"));
        };
        let mut raw = match value {
            TargetFile::Name(name) => {
                let name = Some(Spanned { value: name, place });
                TargetSettings { name, ..TargetSettings::default() }
            }
            TargetFile::Settings(settings) => *settings,
        };
        if let Some(Spanned { value, place }) = raw.test_results.take() {
            if raw.tests.is_none() && raw.test.is_none() {
                let message = "`test_results` needs a command that writes them: add `tests`";
                return Err(self.document.mistake(place, message.to_owned()));
            }
            let pattern = Spanned { value: Value::Text(value), place };
            raw.options.insert(TargetPlan::TEST_RESULTS.to_owned(), pattern);
        }
        let (name, server) = self.named_or_described(&raw, place)?;
        self.program(raw.program.as_ref())?;
        let choices = raw.options.iter().map(|(key, value)| self.choice(key, value));
        let choices = choices.collect::<Result<Vec<_>, _>>()?;
        let first = choices.iter().map(|(key, values)| (key.clone(), values[0].clone()));
        let system = match (server, &raw.program) {
            (Some(server), _) => System::Server(Box::new(server)),
            (None, Some(program)) => System::Program(program.value.clone()),
            (None, None) => System::Known,
        };
        let plan = TargetPlan {
            name,
            system,
            mutant: raw.mutant.as_ref().map(|mutant| mutant.value.clone()),
            options: Options(first.collect()),
            scenario: None,
        };
        let target =
            self.targets.of(&plan).map_err(|message| self.document.mistake(place, message))?;
        if let (Some(program), Some(system)) = (&raw.program, target.system()) {
            let message = format!("{} runs its own programs: remove `program`", system.name());
            return Err(self.document.mistake(program.place, message));
        }
        let place = raw.name.as_ref().map_or(place, |name| name.place);
        for plan in one_at_a_time(&plan, &choices) {
            for nodes in sizes {
                if let Some(listed) = plan.server().and_then(ServerPlan::listed_nodes)
                    && listed != usize::from(*nodes)
                {
                    let list = raw.place_of("localhost").or(raw.place_of("names")).unwrap_or(place);
                    let message =
                        format!("expected one entry for each of the {nodes} nodes, found {listed}");
                    return Err(self.document.mistake(list, message));
                }
                check_size(&target, *nodes)
                    .map_err(|message| self.document.mistake(place, message))?;
                let checked = target.check(&plan, *nodes);
                checked.map_err(|error| self.bad_settings(&raw, place, &error))?;
            }
        }
        Ok((plan, target, choices))
    }

    /// The name of a known target, or the description of the user's own server.
    #[allow(clippy::too_many_lines, reason = "it has one line for each key")]
    fn named_or_described(
        &self,
        raw: &TargetSettings,
        place: Location,
    ) -> Result<(String, Option<ServerPlan>), Diagnostic> {
        let described = [&raw.run, &raw.api, &raw.leader, &raw.ready].into_iter().flatten().next();
        let described = described.map(|key| key.place);
        let described = described.or(raw.client.as_ref().map(|client| client.place));
        let is_own = raw.roles.is_some()
            || raw.needs_no_client()
            || raw.port.is_some()
            || raw.describes_election()
            || raw.names.is_some()
            || raw.peers.is_some()
            || raw.first_boot.is_some()
            || raw.terminal.is_some()
            || raw.localhost.is_some()
            || raw.setup.is_some()
            || raw.memory.or(raw.disk).is_some()
            || raw.upgrade.is_some()
            || raw.version.is_some()
            || !raw.env.is_empty()
            || !raw.promises.is_empty();
        let described = described.or(is_own.then_some(place));
        if let (Some(_), Some(described)) = (&raw.name, described) {
            let message = "a target has a `name`, or `run` and `client` for a server of your own";
            return Err(self.document.mistake(described, message.to_owned()));
        }
        if raw.client.is_none() && !raw.needs_no_client() && !raw.describes_election() {
            return self.named(raw, place).map(|name| (name, None));
        }
        let start_period = raw.project.as_ref().map_or(Nanos::ZERO, |(_, period)| *period);
        let boot = if raw.has_containers() { BOOT_OF_CONTAINERS + start_period } else { BOOT };
        let text = |text: &Option<Spanned<String>>| text.as_ref().map(|text| text.value.clone());
        let described = ServerPlan {
            run: text(&raw.run),
            image: raw.image.clone(),
            build: raw.build.clone(),
            compose: raw.project.as_ref().map(|(plan, _)| plan.clone()),
            pinned: None,
            client: raw.client.as_ref().map_or_default(|client| client.value.clone()),
            api: raw.api().to_owned(),
            own_operations: raw.own_operations.clone(),
            terminal: raw.terminal,
            first_boot: raw.first_boot.clone().map(|arguments| arguments.value),
            leader: text(&raw.leader),
            follows: text(&raw.follows),
            steps_down: text(&raw.steps_down),
            status: raw.status.clone().map(|it| it.value),
            names: raw.names.clone().map(|it| it.value),
            peers: raw.peers.clone().map(|it| it.value),
            localhost: raw.localhost.clone().map_or_default(|it| it.value),
            ready: text(&raw.ready),
            port: raw.port.as_ref().map(|port| port.value),
            patience: raw.patience.map_or(boot, |time| time.0),
            user: raw.user.unwrap_or_default(),
            upgrade: raw.upgrade.clone(),
            version: raw.version.clone(),
            env: raw.env.clone(),
            promises: raw.promises.clone(),
            roles: raw.roles.as_ref().map_or_default(|roles| roles.value.clone()),
            test: raw.test.clone().map(|test| test.value),
            templates: raw.templates.clone().map(|templates| templates.value),
            setup: raw.setup.clone().map_or_default(|setup| setup.value),
            memory: raw.memory.map(|it| it.0),
            disk: raw.disk.map(|it| it.0),
            tests: raw.tests.clone().map(|tests| tests.value),
            has_scenario: raw.has_scenario,
        };
        match self.targets.server(&described) {
            Ok(_) => Ok((server::NAME.to_owned(), Some(described))),
            Err(Mistake { key, message }) => Err(self.document.mistake(
                raw.place_of(key).or_else(|| self.place_in_client(key)).unwrap_or(place),
                message,
            )),
        }
    }

    /// The location in the file of a request rule, or of another key below `client`.
    fn place_in_client(&self, key: &str) -> Option<Location> {
        Tree::parse(self.document.text).ok()?.find("client")?.find(key).map(Tree::place)
    }

    fn named(&self, raw: &TargetSettings, place: Location) -> Result<String, Diagnostic> {
        let Some(name) = &raw.name else {
            if let Some(only) = self.targets.only() {
                return Ok(only.name().to_owned());
            }
            let message = if raw.run.is_some() || raw.roles.is_some() {
                "nothing says what to check: add `client` for the server's data, `tests` for your own suite, or \
                 `leader`, `follows` or `status` for an election"
            } else {
                "expected the `name` of a target, or `run` with the command that starts your own server"
            };
            return Err(self.document.mistake(place, message.to_owned()));
        };
        if self.targets.find(&name.value).is_some() {
            return Ok(name.value.clone());
        }
        let known: Vec<&str> = self.targets.names().collect();
        let message =
            format!("unknown target `{}`, expected one of: {}", name.value, known.join(", "));
        let help = did_you_mean(&name.value, known);
        Err(self.document.mistake(name.place, message).with_help(help))
    }

    fn choice(
        &self,
        key: &str,
        written: &Spanned<Value>,
    ) -> Result<(String, Vec<Value>), Diagnostic> {
        let values = match &written.value {
            Value::List(values) if values.is_empty() => {
                let message = "the list is empty: expected at least one value".to_owned();
                return Err(self.document.mistake(written.place, message));
            }
            Value::List(values) => values.clone(),
            one => vec![one.clone()],
        };
        Ok((key.to_owned(), values))
    }

    fn program(&self, program: Option<&Spanned<Vec<String>>>) -> Result<(), Diagnostic> {
        match program {
            Some(words) if words.value.is_empty() => {
                let message = "expected the program's path and its arguments".to_owned();
                Err(self.document.mistake(words.place, message))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn bad_settings(
        &self,
        raw: &TargetSettings,
        place: Location,
        error: &ConfigError,
    ) -> Diagnostic {
        let option = |key: &String| raw.options.get(key).map(|value| value.place);
        let (location, help) = match error {
            ConfigError::UnknownOption { key, known } => {
                (option(key), did_you_mean(key, known.iter().copied()))
            }
            ConfigError::BadOption { key, .. } => (option(key), None),
            ConfigError::UnknownMutant { name, known } => {
                let place = raw.mutant.as_ref().map(|mutant| mutant.place);
                (place, did_you_mean(name, known.iter().copied()))
            }
        };
        let location = location.unwrap_or(place);
        self.document.mistake(location, error.to_string()).with_help(help)
    }
}

/// The configurations to validate: `plan`, and a copy of it for each further value that one of its options lists.
fn one_at_a_time(plan: &TargetPlan, choices: &[(String, Vec<Value>)]) -> Vec<TargetPlan> {
    let with = |key: &String, value: &Value| {
        let mut plan = plan.clone();
        plan.options.0.insert(key.clone(), value.clone());
        plan
    };
    let others = choices.iter().flat_map(|(key, values)| {
        values.iter().skip(1).map(move |value| with(key, value)).collect::<Vec<_>>()
    });
    std::iter::once(plan.clone()).chain(others).collect()
}
