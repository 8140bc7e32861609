//! Turns the services of a Compose project into roles that run on the host, without containers.

use super::paths::Layout;
use super::project::{Part, Project, guess};
use super::script::{Command, Script};
use crate::compose::{self, Condition, Image, Service, Source, Text};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

/// An image whose program can run without a container.
struct Database {
    image: &'static str,
    program: &'static str,
    script: &'static str,
    port: u16,
    /// The variables that the script reads.
    variables: &'static [&'static str],
    /// More keys of the role.
    keys: &'static [&'static str],
}

const DATABASES: [Database; 2] = [
    Database {
        image: "redis",
        program: "redis-server",
        script: r#"exec redis-server --dir "$CHAOS_DATA" --protected-mode no"#,
        port: 6379,
        variables: &[],
        keys: &["ready: Ready to accept"],
    },
    Database {
        image: "postgres",
        program: "postgres",
        script: include_str!("postgres.sh"),
        port: 5432,
        variables: &["POSTGRES_USER", "POSTGRES_DB"],
        keys: &["ready: ready to accept", "user: ordinary"],
    },
];

/// Words in the names of services: those that clients talk to, those that they do not, and one-shot services.
const FRONT: [&str; 5] = ["api", "app", "backend", "server", "web"];
const AUXILIARY: [&str; 7] = ["admin", "dashboard", "docs", "flower", "frontend", "ui", "worker"];
const ONE_SHOT: [&str; 7] =
    ["bootstrap", "init", "migrate", "migration", "migrations", "seed", "setup"];
/// The ports of debuggers.
const DEBUG_PORTS: [u16; 5] = [2345, 5005, 5678, 9229, 9230];
/// Variables that describe the container's file system.
const OF_CONTAINER: [&str; 4] = ["HOME", "LD_LIBRARY_PATH", "PATH", "VIRTUAL_ENV"];

pub(super) struct Services<'a> {
    pub(super) folder: &'a Path,
    pub(super) compose: &'a compose::Project,
    /// The user's command for the service that clients talk to.
    pub(super) run: Option<&'a str>,
}

impl<'a> Services<'a> {
    pub(super) fn add_to(&self, project: &mut Project) -> anyhow::Result<()> {
        let problems = &self.compose.problems;
        project.notes.extend(problems.errors.iter().chain(&problems.warnings).cloned());
        for service in &self.compose.disabled {
            let (name, profiles) = (&service.name, service.profiles.join("`, `"));
            project.notes.push(format!(
                "the service `{name}` is left out: its profile `{profiles}` is not active"
            ));
        }
        let candidates = self.compose.services.iter().filter(|service| {
            database(service).is_none() && service.replicas > 0 && !self.is_awaited(service)
        });
        let front = candidates.min_by_key(|service| Reverse(self.rank(service)));
        let mut started = BTreeSet::new();
        for service in self.in_start_order(front) {
            let is_front = front.is_some_and(|front| front.name == service.name);
            let part = match database(service) {
                _ if service.replicas == 0 => Err("it has no replicas"),
                Some(_) if self.is_awaited(service) => Err("chaos starts programs, not images"),
                Some(database) => Ok(self.database(service, database, project)),
                None => self.program(service, is_front, project)?,
            };
            match part {
                Ok(part) if is_front => project.server = part,
                Ok(part) => project.others.insert(0, part),
                Err(why) => {
                    project
                        .notes
                        .push(format!("the service `{}` is left out: {why}", service.name));
                    continue;
                }
            }
            started.insert(service.name.as_str());
        }
        if project.others.iter().any(|part| part.name == project.server.name) {
            project.server.name += "-server";
        }
        for service in self.compose.services.iter().filter(|it| started.contains(it.name.as_str()))
        {
            project.notes.extend(self.notes(service, front, &started));
            project.needs_role |= self.names(service, &service.name);
        }
        Ok(())
    }

    /// The build context and Dockerfile of a service, which may use the image that another one builds.
    fn build(&self, service: &'a Service) -> Option<(&'a Path, Option<&'a Image>)> {
        let mut same = self
            .compose
            .services
            .iter()
            .filter(|it| it.image.is_some() && it.image == service.image);
        let build = service.build.as_ref().or_else(|| same.find_map(|it| it.build.as_ref()))?;
        Some((&build.context, build.image.as_ref()))
    }

    fn image(&self, service: &'a Service) -> Option<&'a Image> {
        self.build(service)?.1
    }

    fn layout(&self, service: &'a Service) -> Layout<'a> {
        let is_shared = |source: &Source| {
            let users = self
                .compose
                .services
                .iter()
                .filter(|it| it.mounts.iter().any(|it| it.source == *source));
            *source != Source::Anonymous && users.map(|it| it.replicas.min(2)).sum::<u64>() > 1
        };
        Layout::of(self.folder, service, self.build(service), is_shared)
    }

    fn has_code(&self, service: &'a Service) -> bool {
        self.build(service).is_some() || self.layout(service).has_code(&service.argv(None))
    }

    /// The service that clients talk to has the highest rank, and comes first among equals.
    fn rank(&self, service: &'a Service) -> [bool; 6] {
        let has_command = !service.argv(self.image(service)).is_empty();
        [
            self.has_code(service),
            self.port(service).is_some(),
            has_command,
            !is_called(service, &AUXILIARY) && !is_called(service, &ONE_SHOT),
            service.ports.iter().any(|port| port.is_published),
            is_called(service, &FRONT),
        ]
    }

    /// The port that the command or `PORT` names, or else the first one.
    fn port(&self, service: &'a Service) -> Option<u16> {
        let image = self.image(service);
        let ports = service.ports.iter().chain(image.into_iter().flat_map(|image| &image.ports));
        let ports = ports.filter(|port| port.is_tcp && !DEBUG_PORTS.contains(&port.number));
        let variable = self.variables(service).into_iter().find(|(name, _)| *name == "PORT");
        let variable =
            variable.and_then(|(_, value)| value?.to_string().parse().ok()).filter(|it| *it > 0);
        let argv = service.argv(image);
        let is_named =
            |port: &u16| argv.iter().any(|word| has_word(&word.to_string(), &port.to_string()));
        let mut numbers = ports.map(|port| port.number);
        numbers.clone().find(is_named).or(variable).or(numbers.next())
    }

    fn variables(&self, service: &'a Service) -> Vec<(&'a String, Option<&'a Text>)> {
        let inherited = self.image(service).into_iter().flat_map(|image| &image.environment);
        let inherited = inherited.filter(|(name, _)| !service.environment.contains_key(*name));
        let own = service.environment.iter().map(|(name, value)| (name, value.as_ref()));
        inherited.map(|(name, value)| (name, Some(value))).chain(own).collect()
    }

    fn is_awaited(&self, service: &Service) -> bool {
        let awaits =
            |other: &Service| other.depends_on.get(&service.name) == Some(&Condition::Completed);
        self.compose.services.iter().any(awaits)
    }

    /// Compose files need not say that a service exits, so its name and command count too.
    fn runs_once(&self, service: &'a Service) -> bool {
        let argv = service.argv(self.image(service));
        let ends_with_task = argv.last().is_some_and(|last| {
            let last = last.to_string();
            !last.contains([';', '&']) && ONE_SHOT.iter().any(|word| has_word(&last, word))
        });
        let may_exit = service.ports.is_empty()
            && service
                .restart
                .as_deref()
                .is_none_or(|it| it == "no" || it.starts_with("on-failure"));
        self.is_awaited(service) || (may_exit && (is_called(service, &ONE_SHOT) || ends_with_task))
    }

    /// Each service after those that it depends on, databases as early as possible, and `front` last.
    fn in_start_order(&self, front: Option<&'a Service>) -> Vec<&'a Service> {
        let others = self
            .compose
            .services
            .iter()
            .filter(|it| front.is_none_or(|front| front.name != it.name));
        let mut waiting: Vec<&Service> = others.collect();
        waiting.sort_by_key(|service| (database(service).is_none(), !self.runs_once(service)));
        let mut names: BTreeSet<&String> = waiting.iter().map(|service| &service.name).collect();
        let mut order = Vec::new();
        while !waiting.is_empty() {
            let is_free =
                |service: &&Service| !service.depends_on.keys().any(|it| names.contains(it));
            let next = waiting.remove(waiting.iter().position(is_free).unwrap_or(0));
            names.remove(&next.name);
            order.push(next);
        }
        order.extend(front);
        order
    }

    fn database(&self, service: &'a Service, database: &Database, project: &mut Project) -> Part {
        let name = &service.name;
        let mut layout = Layout::of(self.folder, &Service::default(), None, |_| false);
        let argv = service.argv(None);
        let flags = argv.strip_prefix(&[database.program.into()]).unwrap_or(&argv);
        let has_only_flags = flags.first().is_none_or(|first| first.to_string().starts_with('-'))
            && !flags
                .iter()
                .any(|flag| flag.to_string().starts_with('/') || flag.to_string().contains("=/"));
        let mut run = database.script.trim_end().to_owned();
        if has_only_flags {
            run.extend(
                flags.iter().map(|flag| format!(" {}", layout.word(flag, &mut project.secrets))),
            );
        } else {
            project.notes.push(format!(
                "the service `{name}` starts without its `command`: add the flags to its `run`"
            ));
        }
        let mut script = Script::of(&run);
        let mut unused = Vec::new();
        for (name, value) in &service.environment {
            match value.as_ref().filter(|_| database.variables.contains(&name.as_str())) {
                Some(value) => {
                    script.variables.push((name.clone(), layout.word(value, &mut project.secrets)));
                }
                None => unused.push(name.as_str()),
            }
        }
        if !unused.is_empty() {
            project
                .notes
                .push(format!("the service `{name}` starts without `{}`", unused.join("`, `")));
        }
        if service.mounts.iter().any(|mount| mount.target.contains("initdb")) {
            project.notes.push(format!(
                "the service `{name}` starts without its scripts: add them to its `run`"
            ));
        }
        let has_own_port = flags
            .iter()
            .any(|flag| flag.to_string() == "-p" || has_word(&flag.to_string(), "port"));
        let port = Some(database.port).filter(|_| !has_own_port);
        Part { name: name.clone(), script, nodes: service.replicas, port, keys: database.keys }
    }

    /// The inner error says why the service is left out.
    fn program(
        &self,
        service: &'a Service,
        is_front: bool,
        project: &mut Project,
    ) -> anyhow::Result<Result<Part, &'static str>> {
        let (name, image) = (&service.name, self.image(service));
        let mut layout = self.layout(service);
        let argv = without_shell(service.argv(image));
        let has_program = argv.first().is_some_and(|first| !first.to_string().starts_with('-'));
        let mut script =
            Script { runs_once: !is_front && self.runs_once(service), ..Script::default() };
        if !is_front && !self.has_code(service) {
            return Ok(Err("chaos starts programs, not images"));
        } else if let Some(run) = self.run.filter(|_| is_front) {
            layout.directory = ".".into();
            script.command = Command::Shell(run.to_owned());
        } else if has_program {
            let words = argv.iter().map(|word| layout.word(word, &mut project.secrets));
            script.command = Command::Words(words.collect::<Vec<_>>().join(" "));
            project.notes.extend(self.missing_program(name, script.command(), &layout.directory));
        } else if is_front {
            let mut found = guess(&self.folder.join(&layout.directory), &mut project.notes)?;
            if found.is_none() {
                layout.directory = ".".into();
                found = guess(self.folder, &mut project.notes)?;
            }
            script.command = Command::Shell(found.unwrap_or_default());
            project
                .notes
                .push(format!("the command of `{name}` is in its image, so its `run` is a guess"));
        } else {
            return Ok(Err("its command is in its image"));
        }
        for (variable, value) in self.variables(service) {
            match value {
                _ if OF_CONTAINER.contains(&variable.as_str()) => {
                    project.notes.push(format!("`{variable}` of `{name}` is left out: it names paths of its container"));
                }
                Some(value) if !variable.is_empty() => {
                    script.variables.push((variable.clone(), layout.word(value, &mut project.secrets)));
                }
                _ => project.notes.push(format!(
                    "`{variable}` of `{name}` is left out, because it is not set: to pass it on, add it to `env`"
                )),
            }
        }
        script.setup = layout.setup();
        project.notes.extend(layout.notes(name));
        if image.is_some_and(|image| image.has_build_steps) {
            project.notes.push(format!(
                "the Dockerfile of `{name}` is not built: install or compile what it needs on this machine"
            ));
        }
        let port = self.port(service).filter(|_| !script.runs_once);
        Ok(Ok(Part { name: name.clone(), script, nodes: service.replicas, port, keys: &[] }))
    }

    fn missing_program(&self, name: &str, words: &str, directory: &Path) -> Option<String> {
        let program = words.split(' ').next().filter(|it| !it.contains(['\'', '"']))?;
        let exists = match program.contains('/') {
            true => self.folder.join(directory).join(program).exists(),
            false => which::which(program).is_ok(),
        };
        (!exists).then(|| format!("`{program}`, which starts `{name}`, is not on this machine"))
    }

    /// Whether a service's command or variables have this host name.
    fn names(&self, service: &'a Service, host: &str) -> bool {
        let is_in = |text: &Text, may_be_all: bool| {
            let text = text.to_string();
            let is_host = |part: &str| {
                part.rsplit('@').next().and_then(|it| it.split(':').next()) == Some(host)
            };
            let mut parts =
                text.split([',', ' ', '=']).map(|it| (it, it.split("//").last().unwrap_or(it)));
            parts.any(|(all, rest)| {
                (may_be_all || all.contains(':')) && rest.split('/').next().is_some_and(is_host)
            })
        };
        let is_address = |name: &str| {
            !["USER", "NAME", "_DB", "DATABASE"].iter().any(|it| name.ends_with(it))
                || name.contains("HOST")
        };
        service.argv(self.image(service)).iter().any(|word| is_in(word, false))
            || self
                .variables(service)
                .iter()
                .any(|(name, value)| value.is_some_and(|it| is_in(it, is_address(name))))
    }

    /// What a started service loses besides its paths and variables.
    fn notes(
        &self,
        service: &'a Service,
        front: Option<&Service>,
        started: &BTreeSet<&str>,
    ) -> Vec<String> {
        let (name, mut notes) = (&service.name, Vec::new());
        let all = self.compose.services.iter().chain(&self.compose.disabled);
        let hosts = all
            .flat_map(|other| other.aliases.iter().chain([&other.name]))
            .chain(&service.link_aliases);
        for host in BTreeSet::from_iter(hosts) {
            if !started.contains(host.as_str()) && self.names(service, host) {
                notes.push(format!(
                    "`{name}` names the host `{host}`, which does not resolve: only roles do"
                ));
            }
        }
        for (other, condition) in &service.depends_on {
            let found = self.compose.services.iter().find(|it| it.name == *other);
            if front.is_some_and(|front| front.name == *other) {
                notes.push(format!("`{name}` starts before `{other}`, because clients talk to the role that starts last"));
            } else if *condition == Condition::Healthy
                && started.contains(other.as_str())
                && found.and_then(database).is_none()
            {
                notes.push(format!("`{name}` does not wait until `{other}` is healthy: give that role a `ready` pattern"));
            }
        }
        if !service.other_keys.is_empty() {
            notes.push(format!(
                "these keys of `{name}` are left out: `{}`",
                service.other_keys.join("`, `")
            ));
        }
        notes
    }
}

fn database(service: &Service) -> Option<&'static Database> {
    let name = service.image.as_deref()?.rsplit('/').next()?.split([':', '@']).next()?;
    let program = service.argv(None).first().map(Text::to_string).unwrap_or_default();
    let is_tool =
        ["redis-cli", "redis-sentinel", "psql", "pg_dump", "pg_restore"].contains(&&*program);
    DATABASES.iter().find(|database| database.image == name && !is_tool)
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphanumeric()).any(|it| it.eq_ignore_ascii_case(word))
}

fn is_called(service: &Service, words: &[&str]) -> bool {
    words.iter().any(|word| has_word(&service.name, word))
}

/// Splits `/bin/sh -c 'a b'` into words if it needs no shell, so that its paths can be translated.
fn without_shell(argv: Vec<Text>) -> Vec<Text> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || " -_./:=,".contains(c);
    match argv.iter().map(Text::literal).collect::<Vec<_>>()[..] {
        [Some("/bin/sh"), Some("-c"), Some(line)] if line.chars().all(is_plain) => {
            let line = line.strip_prefix("exec ").unwrap_or(line);
            match line.split(' ').next().is_some_and(|first| first.contains('=')) {
                true => argv,
                false => line.split_whitespace().map(Text::from).collect(),
            }
        }
        _ => argv,
    }
}
