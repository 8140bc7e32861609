//! Gets the images and the files of a target's containers into the store, and describes them in a [`Manifest`].

use super::manifest::{
    Check, Condition, Container, Hook, Lifecycle, Limits, Manifest, Network, Restart, Ulimit,
};
use super::mounts::Mounts;
use super::{project, secrets, support, ulimits, users};
use crate::compose::{self, Project, Service};
use crate::image::{self, Image, ImageError, Pull, Request, Store};
use chaos_node::Nanos;
use chaos_plan::plan::server::ServerPlan;
use nix::sys::signal::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, io};

/// Docker's defaults.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const SHM_SIZE: u64 = 64 << 20;
const CHECK_TIMEOUT: Nanos = Nanos::from_secs(30);

/// Where images come from.
pub struct Sources<'a> {
    /// The paths of `--images`.
    pub images: &'a [PathBuf],
    /// The directory for results, which is no part of the project.
    pub out: &'a Path,
    pub progress: &'a dyn Fn(&str),
}

#[derive(Debug, thiserror::Error)]
pub enum PinError {
    #[error("{0}")]
    Project(String),
    #[error("{what}: {error}")]
    Image { what: String, error: ImageError },
    #[error("cannot write to the image cache: {0}")]
    Cache(#[from] io::Error),
}

/// Returns the digest of the manifest.
///
/// # Errors
/// If an image or a file is missing, or a container could not start.
pub fn pin(server: &ServerPlan, sources: &Sources<'_>) -> Result<String, PinError> {
    let (project, directory) = match &server.compose {
        Some(compose) => project::load(compose).map_err(PinError::Project)?,
        None => of_roles(server)?,
    };
    let upgraded = upgraded(server, &project).map_err(PinError::Project)?;
    let (store, excluded) = (Store::open()?, vec![std::path::absolute(sources.out)?]);
    let versions = [&project, &upgraded];
    let from_environment = versions.into_iter().flat_map(secrets::from_environment).collect();
    let mut pinner = Pinner {
        store: &store,
        sources,
        excluded: &excluded,
        project: &project,
        directory: &directory,
        images: Vec::new(),
        mounts: Mounts::new(versions, &directory, &from_environment),
        warnings: project.problems.warnings.clone(),
    };
    let mut containers = BTreeMap::new();
    for service in &project.services {
        containers.insert(service.name.clone(), pinner.container(service)?);
    }
    pinner.name_ignored_keys();
    let upgrades = pinner.upgrades(server, &upgraded, &containers)?;
    pinner.warnings.append(&mut pinner.mounts.warnings);
    let entries = &pinner.mounts.entries;
    let snapshot = (!entries.is_empty()).then(|| store.snapshot(entries, &excluded));
    let what = "cannot copy the bind mounts".to_owned();
    let files = snapshot.transpose().map_err(|error| PinError::Image { what, error })?;
    let (support, warnings) = (support::collect(&store)?, pinner.warnings.into_iter().collect());
    let from_files =
        versions.into_iter().flat_map(|version| secrets::from_files(version, &directory)).collect();
    let manifest =
        Manifest { containers, upgrades, files, support, warnings, from_environment, from_files };
    Ok(manifest.save(&store)?)
}

/// The target, or its roles with an image, as the services of a project.
fn of_roles(server: &ServerPlan) -> io::Result<(Project, PathBuf)> {
    let own = ("", &server.image, &server.build, server.run.as_deref().unwrap_or_default());
    let roles = server.roles.iter().map(|it| (&*it.name, &it.image, &it.build, &*it.run));
    let contained = roles.chain([own]).filter(|it| it.1.is_some() || it.2.is_some());
    let service =
        |(name, image, build, run): (&str, &Option<String>, &Option<String>, &str)| Service {
            name: name.to_owned(),
            image: image.clone(),
            build: build.as_deref().map(build_in),
            entrypoint: (!run.is_empty()).then(|| ["/bin/sh", "-c", run].map(Into::into).into()),
            replicas: 1,
            ..Service::default()
        };
    let project = Project {
        name: "chaos".to_owned(),
        files: Vec::new(),
        services: contained.map(service).collect(),
        disabled: Vec::new(),
        problems: compose::Problems::default(),
        variables: BTreeSet::new(),
    };
    Ok((project, env::current_dir()?))
}

fn build_in(directory: &str) -> compose::Build {
    let dockerfile = Path::new(directory).join("Dockerfile");
    compose::Build { context: directory.into(), dockerfile, ..compose::Build::default() }
}

/// The project after the fault `upgrade` has reached all its nodes.
fn upgraded(server: &ServerPlan, old: &Project) -> Result<Project, String> {
    if let Some(compose) = &server.compose {
        return project::load_upgraded(compose, old);
    }
    let mut new = old.clone();
    for service in &mut new.services {
        let role = server.roles.iter().find(|role| role.name == service.name);
        match role.map_or(&server.upgrade, |role| &role.upgrade) {
            // No name of an image begins like that.
            Some(path) if path.starts_with(['.', '/']) => {
                (service.image, service.build) = (None, Some(build_in(path)));
            }
            Some(image) => (service.image, service.build) = (Some(image.clone()), None),
            None => {}
        }
    }
    Ok(new)
}

struct Pinner<'a> {
    store: &'a Store,
    sources: &'a Sources<'a>,
    excluded: &'a [PathBuf],
    project: &'a Project,
    directory: &'a Path,
    /// By what they were made from, since services often share one.
    images: Vec<(String, Image)>,
    mounts: Mounts<'a>,
    warnings: BTreeSet<String>,
}

impl<'a> Pinner<'a> {
    /// The containers of the services that differ in the upgraded project.
    fn upgrades(
        &mut self,
        server: &ServerPlan,
        upgraded: &'a Project,
        old: &BTreeMap<String, Container>,
    ) -> Result<BTreeMap<String, Container>, PinError> {
        let (before, mut upgrades) =
            (std::mem::replace(&mut self.project, upgraded), BTreeMap::new());
        for service in upgraded.services.iter().filter(|new| !before.services.contains(new)) {
            let mut service = service.clone();
            // Its default name is that of the old image, which `--images` may supply.
            service.image.get_or_insert_with(|| self.default_image(&service.name) + "-upgrade");
            let (container, label) = (self.container(&service)?, label(&service));
            if container == old[&service.name] {
                self.warnings
                    .insert(format!("`upgrade` changes nothing in the container of {label}"));
            }
            let serves =
                server.compose.as_ref().is_some_and(|plan| plan.serving.contains(&service.name));
            let (was, is) = (&old[&service.name].network, &container.network);
            for (what, has_changed) in [
                ("`ipv4_address`", was.addresses != is.addresses),
                ("`network_mode`", was.owner != is.owner),
                ("port for clients", serves && was.port != is.port),
            ] {
                if has_changed {
                    self.warnings.insert(format!("{label} keeps its old {what} in an upgrade"));
                }
            }
            upgrades.insert(service.name, container);
        }
        Ok(upgrades)
    }

    /// The name of the image that a service builds, unless it states one.
    fn default_image(&self, service: &str) -> String {
        let own = if service.is_empty() { "node" } else { service };
        format!("{}-{own}", self.project.name).to_lowercase()
    }

    fn container(&mut self, service: &Service) -> Result<Container, PinError> {
        let label = label(service);
        let invalid = |why: String| PinError::Project(format!("{label}: {why}"));
        if let Some(path) = self.mounts.missing(service) {
            return Err(invalid(format!(
                "the file `{}` of a secret or config does not exist",
                path.display()
            )));
        }
        let (name, image) = self
            .image(service)
            .map_err(|error| PinError::Image { what: format!("the image of {label}"), error })?;
        let config = &image.config;
        let text = |path| -> io::Result<String> {
            Ok(String::from_utf8_lossy(&self.store.read(&image.tree, path)?.unwrap_or_default())
                .into_owned())
        };
        let (passwd, groups) = (text("/etc/passwd")?, text("/etc/group")?);
        let user = |own: Option<&String>| {
            let name = own.or(service.user.as_ref()).unwrap_or(&config.user);
            users::resolve(name, &service.group_add, &passwd, &groups).map_err(invalid)
        };
        let directory = |own: Option<&String>| {
            let path = own.or(service.working_dir.as_ref()).unwrap_or(&config.working_dir);
            compose::joined(Path::new("/"), path).to_string_lossy().into_owned()
        };
        let hook = |hook: &compose::Hook| {
            let (argv, env) = (hook.command.clone(), hook.environment.iter().cloned().collect());
            Ok(Hook {
                argv,
                env,
                directory: directory(hook.working_dir.as_ref()),
                user: user(hook.user.as_ref())?.0,
            })
        };
        let post_start = service.post_start.iter().map(hook).collect::<Result<_, PinError>>()?;
        let (user, home) = user(None)?;
        let argv = service.argv(&config.entrypoint, &config.command);
        if argv.is_empty() {
            return Err(invalid(format!("neither it nor the image `{name}` has a command")));
        }
        let lifecycle = self.lifecycle(service, config);
        Ok(Container {
            argv,
            env: environment(service, config, home),
            directory: directory(None),
            ulimits: service
                .ulimits
                .iter()
                .map(ulimit)
                .collect::<Result<_, _>>()
                .map_err(invalid)?,
            post_start,
            mounts: self.mounts.of(service, config, &user),
            user,
            read_only: service.read_only,
            init: service.init,
            shm_size: service.shm_size.unwrap_or(SHM_SIZE),
            sysctls: self.sysctls(service),
            network: self.network(service, config),
            lifecycle,
            image: (name, image.id),
            tree: image.tree,
        })
    }

    fn sysctls(&mut self, service: &Service) -> Vec<(String, String)> {
        service.sysctls.iter().filter(|(name, _)| self.is_own_sysctl(name)).cloned().collect()
    }

    /// Others would change the machine. Docker refuses them.
    fn is_own_sysctl(&mut self, name: &str) -> bool {
        let prefixes = ["net.", "kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."];
        let is_own = prefixes.iter().any(|it| name.starts_with(it)) && !name.contains('/');
        self.warnings.extend(
            (!is_own).then(|| format!("the sysctl `{name}` is ignored: it is not namespaced")),
        );
        is_own
    }

    /// With its name.
    fn image(&mut self, service: &Service) -> Result<(String, Image), ImageError> {
        // A service may use the image that another one builds.
        let builds = |other: &&Service| {
            other.build.is_some() && other.image.is_some() && other.image == service.image
        };
        let builder = self.project.services.iter().find(builds).filter(|_| service.build.is_none());
        let service = builder.unwrap_or(service);
        let name = service.image.clone().unwrap_or_else(|| self.default_image(&service.name));
        let key = service
            .build
            .as_ref()
            .map_or_else(|| name.clone(), |build| format!("{:?} {build:?}", service.image));
        if let Some((_, image)) = self.images.iter().find(|(known, _)| *known == key) {
            return Ok((name, image.clone()));
        }
        let build = service.build.as_ref().map(|build| image::Build {
            context: self.directory.join(&build.context),
            dockerfile: match &build.inline {
                Some(text) => image::Dockerfile::Inline(text.clone()),
                None => image::Dockerfile::Path(self.directory.join(&build.dockerfile)),
            },
            args: build.args.clone(),
            target: build.target.clone(),
            excluded: self.excluded.to_vec(),
        });
        let pull = match service.pull_policy.as_deref() {
            Some("always") => Pull::Always,
            Some("never") => Pull::Never,
            _ => Pull::Missing,
        };
        let request =
            Request { name: name.clone(), build, pull, search: self.sources.images.to_vec() };
        let image = self.store.image(&request, self.sources.progress)?;
        self.images.push((key, image.clone()));
        Ok((name, image))
    }

    /// Its name may lack `SIG`.
    fn stop_signal(&mut self, service: &Service, config: &image::Config) -> Option<i32> {
        let name = service.stop_signal.as_ref().or(config.stop_signal.as_ref())?;
        let by_name = format!("SIG{}", name.to_uppercase().trim_start_matches("SIG")).parse().ok();
        let signal: Option<Signal> = by_name.or_else(|| name.parse::<i32>().ok()?.try_into().ok());
        if signal.is_none() {
            self.warnings.insert(format!(
                "the stop signal `{name}` is not supported: `terminate` sends SIGTERM"
            ));
        }
        signal.map(|signal| signal as i32)
    }

    fn lifecycle(&mut self, service: &Service, config: &image::Config) -> Lifecycle {
        // A worker often has the image of its web server, but neither its port nor its health check.
        let is_built = |other: &Service| other.build.is_some() && other.image == service.image;
        let has_own_command = service.command.is_some() || service.entrypoint.is_some();
        let mut ports = tcp_ports(service);
        let is_worker =
            ports.is_empty() && has_own_command && self.project.services.iter().any(is_built);
        let published = service.ports.iter().filter(|port| port.is_published && port.is_tcp);
        let published: Vec<u16> = published.map(|port| port.number).collect();
        if ports.is_empty() && !is_worker {
            ports.clone_from(&config.ports);
        }
        let need = |(name, condition): (&String, &compose::Condition)| {
            let condition = match condition {
                compose::Condition::Started => Condition::Started,
                compose::Condition::Healthy => Condition::Healthy,
                compose::Condition::Completed => Condition::Completed,
            };
            (name.clone(), condition)
        };
        Lifecycle {
            needs: service.depends_on.iter().map(need).collect(),
            restart: match service.restart {
                compose::Restart::No => Restart::No,
                compose::Restart::OnFailure(most) => Restart::OnFailure(most),
                compose::Restart::Always => Restart::Always,
            },
            is_job: project::is_job(service, self.project),
            is_permanent: service.is_job == Some(false),
            is_server: !published.is_empty() || self.project.services.len() == 1,
            must_listen: service.build.is_none() && !has_own_command,
            published,
            check: check(service.health.as_ref(), config.health.as_ref().filter(|_| !is_worker)),
            ports,
            stop_signal: self.stop_signal(service, config),
            stop_grace: service.stop_grace_period.map(Nanos::from),
            limits: Limits {
                memory: service.resources.memory,
                reserved: service.resources.reserved,
                millicpus: service.resources.millicpus,
            },
            announces: false,
            is_sidecar: false,
            upgraded: None,
        }
    }

    fn network(&self, service: &Service, config: &image::Config) -> Network {
        let domain = |key: &String| {
            let own = service.network_names.get(key).cloned();
            own.unwrap_or_else(|| format!("{}_{key}", self.project.name))
        };
        Network {
            owner: service.network_owner.clone(),
            container_name: service.container_name.clone(),
            mac_address: service.mac_address,
            domains: service.networks.iter().map(domain).collect(),
            is_ephemeral: !service.networks.is_empty(),
            hostname: service.hostname.clone(),
            aliases: service.aliases.clone(),
            prefix: (!service.networks.is_empty())
                .then(|| format!("{}-{}", self.project.name, service.name)),
            networks: service.networks.clone(),
            addresses: service.addresses.clone(),
            links: service.links.clone(),
            extra_hosts: service.extra_hosts.clone(),
            port: tcp_ports(service).iter().chain(&config.ports).next().copied(),
            serves_dns: service.ports.iter().any(|port| port.number == 53)
                || config.ports.contains(&53),
        }
    }

    fn name_ignored_keys(&mut self) {
        let mut users: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for service in &self.project.services {
            service
                .ignored
                .iter()
                .for_each(|key| users.entry(key).or_default().push(&service.name));
        }
        let each: Vec<_> =
            users.iter().map(|(key, users)| format!("`{key}` ({})", users.join(", "))).collect();
        if !each.is_empty() {
            self.warnings.insert(format!("these keys are ignored: {}", each.join(", ")));
        }
    }
}

fn label(service: &Service) -> String {
    if service.name.is_empty() { "the target".to_owned() } else { format!("`{}`", service.name) }
}

fn environment(
    service: &Service,
    config: &image::Config,
    home: String,
) -> BTreeMap<String, String> {
    let mut env = BTreeMap::from([("PATH".to_owned(), PATH.to_owned()), ("HOME".to_owned(), home)]);
    env.extend(config.env.iter().cloned());
    for (name, value) in &service.environment {
        match value {
            Some(value) => env.insert(name.clone(), value.clone()),
            None => env.remove(name),
        };
    }
    env
}

fn ulimit((name, [soft, hard]): &(String, [u64; 2])) -> Result<Ulimit, String> {
    ulimits::resource(name).ok_or_else(|| format!("ulimits: unknown limit `{name}`"))?;
    Ok(Ulimit { name: name.clone(), soft: *soft, hard: *hard })
}

/// The service's settings take the place of its image's, one by one.
fn check(own: Option<&compose::HealthCheck>, image: Option<&image::Health>) -> Option<Check> {
    let (own, image) = (own.cloned().unwrap_or_default(), image.cloned().unwrap_or_default());
    Some(Check {
        argv: Some(own.test.unwrap_or(image.test)).filter(|argv| !argv.is_empty())?,
        timeout: own.timeout.or(image.timeout).map_or(CHECK_TIMEOUT, Nanos::from),
        start_period: own.start_period.or(image.start_period).map(Nanos::from),
        interval: own.interval.or(image.interval).map(Nanos::from),
        retries: own.retries.or(image.retries),
    })
}

fn tcp_ports(service: &Service) -> Vec<u16> {
    service.ports.iter().filter(|port| port.is_tcp).map(|port| port.number).collect()
}
