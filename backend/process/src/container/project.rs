//! Reads the Compose project of a workload from the disk, and makes a role of each service.

use crate::compose::{self, Condition, Project, Selection, Service};
use chaos_node::Nanos;
use chaos_notation::did_you_mean;
use chaos_plan::faults::{Kind, upgrade};
use chaos_plan::plan::MOST_NODES;
use chaos_plan::plan::server::{ComposePlan, Mistake, PublishedPort, RolePlan};
use chaos_plan::targets;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf, absolute};

/// The workload that a Compose file stands for on the command line.
pub fn workload_of(file: &Path) -> String {
    let directory = absolute(file).ok().and_then(|it| Some(it.parent()?.file_name()?.to_owned()));
    let name = directory.map_or("compose".to_owned(), |it| it.to_string_lossy().into_owned());
    let file = file.file_name().unwrap_or_default().to_string_lossy();
    format!("{}\n", serde_json::json!({ "name": name, "target": { "compose": file } }))
}

/// See [`targets::ReadProject`].
///
/// # Errors
/// If the project cannot be read, or cannot run in chaos.
pub fn read(workload: &str, mut plan: ComposePlan) -> Result<targets::Project, Mistake> {
    let mistake = |message| Mistake { key: "compose", message };
    let beside = Path::new(workload).parent().unwrap_or(Path::new(""));
    for file in plan.files.iter_mut().chain(&mut plan.upgrade) {
        let found = [compose::joined(beside, file), PathBuf::from(&file)];
        let found = found.into_iter().find(|path| path.is_file());
        let missing =
            || format!("`{file}` is neither beside the workload nor in the working directory");
        *file = found.ok_or_else(missing).map_err(mistake)?.to_string_lossy().into_owned();
    }
    let (project, _) = load(&plan).map_err(mistake)?;
    let upgraded = load_upgraded(&plan, &project).map_err(mistake)?;
    let mut services: Vec<&Service> = project.services.iter().collect();
    if plan.serving.is_empty() {
        let publishes = |it: &&&Service| it.ports.iter().any(|port| port.is_published);
        let candidates: Vec<_> = services.iter().filter(publishes).collect();
        if let ([only], _) | (_, [only]) =
            (&candidates[..], &services.iter().collect::<Vec<_>>()[..])
        {
            plan.serving.push(only.name.clone());
        }
    }
    check_serving(&plan.serving, &project)
        .map_err(|message| Mistake { key: "service", message })?;
    let place = |it: &&Service| plan.serving.iter().position(|name| *name == it.name);
    services.sort_by_key(|service| place(service).unwrap_or(usize::MAX));
    let mut replaced = services.clone();
    replaced.retain(|service| !upgraded.services.contains(service));
    let changed = BTreeSet::from_iter(replaced.iter().map(|service| &service.name));
    // The backend runs changed jobs along with the services. Without a service, the nemesis must pick the jobs.
    if !replaced.iter().all(|service| is_job(service, &project)) {
        replaced.retain(|service| !is_job(service, &project));
    }
    let role = |service: &&Service| RolePlan {
        name: service.name.clone(),
        nodes: service.replicas as u16,
        faults: faults(service, &project, replaced.contains(service)),
        upgrade: plan.upgrade.clone().filter(|_| changed.contains(&service.name)),
        ..RolePlan::default()
    };
    let roles = services.iter().map(role).collect();
    plan.upgrade_order = upgrade_order(&replaced, &upgraded);
    for service in &services {
        let ports = service.ports.iter().filter(|port| port.is_published && port.is_tcp);
        plan.published.extend(ports.map(|port| PublishedPort {
            host: port.host.unwrap_or(port.number),
            service: service.name.clone(),
            port: port.number,
        }));
    }
    let versions = project.services.iter().chain(&upgraded.services);
    let periods = versions.filter_map(|service| service.health.as_ref()?.start_period);
    let start_period = periods.max().map_or(Nanos::ZERO, Nanos::from);
    Ok(targets::Project { roles, plan, start_period })
}

/// See [`ComposePlan::upgrade_order`].
fn upgrade_order(replaced: &[&Service], upgraded: &Project) -> BTreeSet<(String, String)> {
    let mut order = BTreeSet::new();
    for later in replaced {
        let (mut seen, mut unvisited) = (BTreeSet::new(), vec![&later.name]);
        while let Some(name) = unvisited.pop() {
            let service = upgraded.services.iter().filter(|service| service.name == *name);
            let needed = service.flat_map(|service| service.depends_on.keys());
            unvisited.extend(needed.filter(|name| seen.insert(*name)));
        }
        let earlier = replaced.iter().filter(|service| seen.contains(&service.name));
        order.extend(earlier.map(|earlier| (earlier.name.clone(), later.name.clone())));
    }
    order
}

/// The faults that may be injected into a service, unless all may.
fn faults(service: &Service, project: &Project, is_replaced: bool) -> Option<Vec<String>> {
    /// These reach a sidecar through the owner of its network.
    const OF_NETWORK: [&str; 7] =
        ["dns", "http", "links", "partition", "reset", "slow-link", "split"];
    if is_job(service, project) {
        // It has exited before the faults begin.
        return Some(Vec::from_iter(is_replaced.then(|| upgrade::KIND.name.to_owned())));
    }
    service.network_owner.as_ref()?;
    let kinds = Kind::ALL.iter().filter(|kind| !OF_NETWORK.contains(&kind.name));
    Some(kinds.map(|kind| kind.name.to_owned()).collect())
}

fn check_serving(serving: &[String], project: &Project) -> Result<(), String> {
    let names: Vec<&str> = project.services.iter().map(|service| service.name.as_str()).collect();
    for (index, name) in serving.iter().enumerate() {
        if serving[..index].contains(name) {
            return Err(format!("`{name}` is named twice"));
        } else if project.disabled.contains(name) {
            return Err(format!(
                "`{name}` is not enabled: name its profile in `profiles`, and not it in `without`"
            ));
        } else if !names.contains(&name.as_str()) {
            let help = did_you_mean(name, names.iter().copied()).unwrap_or_default();
            let message =
                format!("no service `{name}`, expected one of: {}. {help}", names.join(", "));
            return Err(message.trim_end().to_owned());
        }
    }
    Ok(())
}

/// Whether it says so, or another service waits for its exit.
pub(super) fn is_job(service: &Service, project: &Project) -> bool {
    let awaits =
        |other: &Service| other.depends_on.get(&service.name) == Some(&Condition::Completed);
    service.is_job == Some(true) || project.services.iter().any(awaits)
}

/// The project without services that have no replica, and its directory.
pub(super) fn load(plan: &ComposePlan) -> Result<(Project, PathBuf), String> {
    let whole = |file: &String| absolute(file).map_err(|error| format!("`{file}`: {error}"));
    let files = plan.files.iter().map(whole).collect::<Result<Vec<_>, _>>()?;
    let directory = files.first().and_then(|it| it.parent()).ok_or("`compose` is empty")?;
    let directory = directory.canonicalize().unwrap_or_else(|_| directory.to_owned());
    let inside = |file: &PathBuf| match file.parent().and_then(|it| it.canonicalize().ok()) {
        Some(parent) if parent == directory => file.file_name().unwrap_or_default().into(),
        _ => file.clone(),
    };
    let named: Vec<PathBuf> = files.iter().map(inside).collect();
    let environment = crate::environment::variables().collect();
    let read = |path: &Path| -> io::Result<String> {
        compose::read_text(File::open(directory.join(path))?)
    };
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let selection = Selection { profiles: &plan.profiles, without: &plan.without };
    let mut project = Project::load_files(&read, &environment, &named, selection, &name)?;
    project.services.retain(|service| service.replicas > 0);
    check(&project, plan)?;
    Ok((project, directory))
}

/// The project with the file `upgrade` on top, if it has one.
pub(super) fn load_upgraded(plan: &ComposePlan, old: &Project) -> Result<Project, String> {
    let Some(file) = &plan.upgrade else { return Ok(old.clone()) };
    let files = plan.files.iter().chain([file]).cloned().collect();
    let (new, _) = load(&ComposePlan { files, ..plan.clone() })?;
    let sizes = |project: &Project| -> BTreeSet<_> {
        project.services.iter().map(|service| (service.name.clone(), service.replicas)).collect()
    };
    if let Some((name, _)) = sizes(old).symmetric_difference(&sizes(&new)).next() {
        return Err(format!(
            "`{file}` adds, removes or scales `{name}`, but an upgrade can only replace containers: change that in the project itself"
        ));
    } else if new.services == old.services {
        return Err(format!("`{file}` changes no service: give one of them its new `image`"));
    }
    Ok(new)
}

fn check(project: &Project, plan: &ComposePlan) -> Result<(), String> {
    let (refused, mut kept): (Vec<&Service>, Vec<_>) =
        project.services.iter().partition(|it| !it.refused.is_empty());
    let mut errors: Vec<String> = project.problems.errors.iter().cloned().collect();
    errors.extend(refused.iter().flat_map(|service| service.refused.iter().cloned()));
    let mut without: Vec<&str> = refused.iter().map(|service| &*service.name).collect();
    let count =
        |services: &[&Service]| services.iter().fold(0, |sum, it| it.replicas.saturating_add(sum));
    if count(&kept) > MOST_NODES.into() {
        errors.push(format!(
            "the project has {} containers, and a cluster at most {MOST_NODES}",
            count(&kept)
        ));
    }
    // The last ones that nothing needs. There always is one, since dependencies have no cycle.
    while count(&kept) > MOST_NODES.into() {
        let is_needed =
            |it: &Service| kept.iter().any(|other| other.depends_on.contains_key(&it.name));
        let rank =
            |it: &Service| (!plan.serving.contains(&it.name), !is_needed(it), it.ports.is_empty());
        let last =
            (0..kept.len()).max_by_key(|index| rank(kept[*index])).expect("there are containers");
        without.push(&kept.remove(last).name);
    }
    if !without.is_empty() && kept.is_empty() {
        errors.push(
            "no other service is left to test: change those keys in a second file of `compose`"
                .to_owned(),
        );
    } else if !without.is_empty() {
        let all = plan.without.iter().map(String::as_str).chain(without).collect::<Vec<_>>();
        errors.push(format!(
            "to test the rest, add `--without {}`, or `without: [{}]` to the target",
            all.join(","),
            all.join(", ")
        ));
    } else if errors.is_empty() && kept.is_empty() {
        errors.push("the project has no service that is enabled: add `profiles`".to_owned());
    }
    if errors.is_empty() { Ok(()) } else { Err(errors.join("\n")) }
}
