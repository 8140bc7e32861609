//! Software that was not written for chaos, as a [`System`] describes it.

use super::consoles::Borrower;
use super::contract::{Group, Habits, Launcher, Output, Probing, Site, Software, Start, Symptoms};
use super::link::Link;
use super::program::ClientProgram;
use super::runner::{hosts, runner};
use crate::antithesis;
use crate::python_coverage;
use crate::{Kind, NodeCommand, User, find_program, line_buffering};
use chaos_checker::{Event, EventType};
use chaos_client::INITIAL_STATE;
use chaos_node::behaviour::{Api, Probe};
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::LeaderHints;
use chaos_property::{Execution, OVERLOADED};
use chaos_run::world::Storage;
use chaos_system::{Heard, Place, Process, Program, Promise, System, Witness};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;

/// A system whose programs are on this machine.
pub(super) struct Installed {
    system: Arc<dyn System>,
    /// The absolute path of each.
    programs: BTreeMap<String, PathBuf>,
}

impl Installed {
    /// The error says how to install what is missing.
    pub(super) fn find(system: Arc<dyn System>) -> Result<Installed, String> {
        let find = |Program { name, package, folders }| {
            let elsewhere = folders
                .iter()
                .map(|folder: &PathBuf| folder.join(&name))
                .find(|path| path.is_file());
            let Some(path) = find_program(&name).ok().or(elsewhere) else {
                let install =
                    package.map(|it| format!(": install it, on Debian by `apt install {it}`"));
                return Err(format!(
                    "the program `{name}` was not found{}",
                    install.unwrap_or_default()
                ));
            };
            Ok((name, path))
        };
        Ok(Installed {
            programs: system.programs().into_iter().map(find).collect::<Result<_, _>>()?,
            system,
        })
    }

    fn command(&self, place: &Place, process: &Process, kind: Kind) -> NodeCommand {
        let folder = place.data.as_os_str();
        let path = std::env::var_os("PATH").unwrap_or_default();
        let usual = [("PATH", path.as_os_str()), ("HOME", folder), ("TMPDIR", folder)];
        let usual = usual.into_iter().map(|(name, value)| (name.into(), value.to_owned()));
        let own = process.env.iter().map(|(name, value)| (name.into(), value.into()));
        let known = self.programs.get(&process.program).cloned();
        NodeCommand {
            folder: process.beside_chaos.then(std::env::current_dir).and_then(Result::ok),
            args: process.args.iter().map(OsString::from).collect(),
            env: usual.chain(own).collect(),
            ..NodeCommand::new(known.unwrap_or_else(|| PathBuf::from(&process.program)), kind)
        }
    }
}

impl Launcher for Installed {
    fn software(&self) -> &dyn Software {
        self
    }

    fn groups(&self, spec: &ClusterSpec) -> Vec<Group> {
        vec![Group {
            nodes: spec.node_ids().collect(),
            announces: self.system.announces(),
            is_joined: false,
        }]
    }

    fn launch(&self, site: &Site, start: Start) -> io::Result<(Vec<NodeCommand>, Nanos)> {
        let place = site.place(start.node);
        let mut launch = if start.is_upgraded() {
            self.system.launch_upgraded(place)
        } else {
            self.system.launch(place)
        };
        for (name, text) in launch.files.iter().filter(|_| start.is_new) {
            fs::write(place.data.join(name), text)?;
        }
        let directory = antithesis::directory(place);
        for process in &mut launch.processes {
            let mut env = process.env.drain(..).collect();
            for enable in [line_buffering::enable, python_coverage::enable] {
                enable(&site.spec, &directory, &directory, &mut env)?;
            }
            process.env.extend(env);
        }
        let user = if launch.ordinary_user { User::Ordinary } else { User::Root };
        let command = |process| NodeCommand { user, ..self.command(place, process, Kind::System) };
        Ok((launch.processes.iter().map(command).collect(), launch.delay))
    }

    fn probing(&self) -> Probing {
        let probe = Api::of(&self.system.profile()).probe();
        let probe =
            probe.filter(|probe| self.system.needs_trial() && self.system.offers(probe.write));
        let offered =
            |probe: Probe| Probe { undo: probe.undo.filter(|f| self.system.offers(f)), ..probe };
        Probing { write: probe.map(offered), ..Probing::default() }
    }

    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String {
        let (awaited, timeout) = (self.system.awaited(), self.system.patience());
        format!(
            "{} {awaited} within {timeout}{}{}",
            symptoms.place.node,
            symptoms.log,
            load(symptoms)
        )
    }

    /// It may have been started wrongly, or too slowly for this machine.
    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String> {
        let (Symptoms { place, log, .. }, timeout) = (symptoms, self.system.patience());
        Some(format!(
            "the cluster did not serve within {timeout}: {why}; {} runs{log}{}",
            place.node,
            load(symptoms)
        ))
    }
}

/// It may also be slow by itself, so the load is only named beside the symptom.
fn load(symptoms: &Symptoms<'_>) -> String {
    if symptoms.is_overloaded { format!("; {OVERLOADED}") } else { String::new() }
}

impl Software for Installed {
    fn habits(&self) -> Habits {
        Habits {
            profile: self.system.profile(),
            storage: Storage::Kernel,
            deduplicates: false,
            forks: true,
            is_light: false,
            boot_timeout: self.system.patience(),
            clusters_per_cpu: self.system.clusters_per_processor(),
        }
    }

    fn can(&self, f: &str) -> bool {
        self.system.can(f)
    }

    fn needs_namespaces(&self) -> Option<&str> {
        Some(self.system.name())
    }

    fn programs(&self) -> Vec<PathBuf> {
        self.programs.values().cloned().collect()
    }

    fn has_version(&self) -> bool {
        self.system.version().is_some()
    }

    fn version(&self) -> Option<String> {
        let process = self.system.version()?;
        let path = self.programs.get(&process.program)?;
        // A server may ignore the flag, and serve.
        let printed = Command::new("timeout")
            .args(["-sKILL", "5"])
            .arg(path)
            .args(&process.args)
            .stdin(Stdio::null())
            .output()
            .ok()?;
        let text = String::from_utf8_lossy_owned([printed.stdout, printed.stderr].concat());
        let line: String =
            text.trim().lines().next().unwrap_or_default().chars().take(200).collect();
        Some(match (printed.status.success(), process.program.as_str()) {
            (false, _) => format!("an unknown version ({}): {line}", printed.status),
            (true, "sh" | "java") => line,
            (true, _) => format!("{line} ({})", path.display()),
        })
    }

    fn environment(&self, at: &Place) -> Vec<(String, String)> {
        self.system.launch(at).processes.into_iter().next().map_or_default(|process| process.env)
    }

    fn read(&self, line: &[u8], at: &Place, means: &mut dyn FnMut(Output)) {
        means(Output::Log);
        for heard in self.system.hear(String::from_utf8_lossy(line).trim_end(), at) {
            means(match heard {
                Heard::Ready => Output::Ready,
                Heard::Observed(observation) => Output::Observed(observation, None),
            });
        }
    }

    fn surroundings(
        &self,
        site: &Site,
        witness: Witness,
    ) -> io::Result<Option<Promise<'static, ()>>> {
        self.system.surroundings(&site.places, site.spec.seed, witness)
    }

    fn complete<'a>(&'a self, site: &'a Site) -> Promise<'a, io::Result<bool>> {
        self.system.complete(&site.places)
    }

    fn set_up<'a>(
        &'a self,
        step: usize,
        output: &'a str,
        site: &'a Site,
    ) -> Promise<'a, io::Result<String>> {
        self.system.set_up(step, output, &site.places)
    }

    fn captured(&self, site: &Site) -> Vec<(String, String)> {
        self.system.captured(&site.places)
    }

    fn secrets(&self, site: &Site) -> Vec<String> {
        self.system.secrets(&site.places)
    }

    fn warm_up<'a>(&'a self, site: &'a Site) -> Promise<'a, io::Result<()>> {
        self.system.warm_up(&site.places)
    }

    fn has_client_program(&self, site: &Site) -> bool {
        self.system.client(&site.places[0]).is_some()
    }

    fn connect<'a>(&'a self, site: &'a Rc<Site>, node: NodeId) -> Promise<'a, io::Result<Link>> {
        Box::pin(async move {
            let place = site.place(node);
            let Some(mut process) = self.system.client(place) else {
                let runner = runner(site.clone(), node);
                let mut client = self.system.connect_in(place, &site.places, runner).await?;
                client.use_console(Box::new(Borrower::new(site.clone(), node)));
                return Ok(Link::System(client));
            };
            process.env.extend(antithesis::environment(
                &antithesis::directory(place),
                antithesis::Writer::Node,
            ));
            let mut command = self.command(place, &process, Kind::Client);
            command.binds.extend(hosts(site));
            let hints = site
                .spec
                .target
                .server()
                .map(|it| LeaderHints::new(it, &place.addresses, place.port(0)));
            ClientProgram::start(site, &command, hints)
                .map(|program| Link::Program(Box::new(program)))
        })
    }

    fn describe(&self, at: &Place, error: &io::Error) -> Option<String> {
        Some(match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                format!("{}: nothing listens on {}", at.node, at.socket(0))
            }
            _ => format!("{}: {error}", at.node),
        })
    }

    /// Reads prove nothing if no write was acknowledged, for example because the rules name a wrong path.
    fn doubt(&self, execution: &Execution) -> Option<String> {
        const ENOUGH: usize = 5;
        let profile = self.system.profile();
        let healed = execution.phases.healed.unwrap_or(Nanos::MAX);
        let writes = |event: &&Event| {
            let only_reads = chaos_node::is_transaction(&event.f)
                && event.time.0 >= healed.0
                && event.value.as_list().unwrap_or_default().iter().all(|step| {
                    step.as_list().is_some_and(|parts| parts.starts_with(&["r".into()]))
                });
            !only_reads && profile.operation(&event.f).is_none_or(|known| !known.reads)
        };
        let ends = execution.history.iter().filter(writes).filter(|event| {
            event.kind != EventType::Invoke && event.node.as_deref() != Some(INITIAL_STATE)
        });
        let ends: Vec<&Event> = ends.collect();
        if ends.len() < ENOUGH || ends.iter().any(|end| end.kind == EventType::Ok) {
            return None;
        }
        let first = ends.first()?;
        let why = first.error.as_deref().unwrap_or("without a reason");
        let advice = if chaos_client::lacks_response(first) {
            "; if writes are slow, lower `rate` or raise `timeouts`"
        } else {
            ""
        };
        Some(format!(
            "none of {} writes was acknowledged; the first ended: {why}{advice}",
            ends.len()
        ))
    }
}
