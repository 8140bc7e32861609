//! The systems under test.

use crate::plan::TargetPlan;
use crate::plan::server::{ComposePlan, Mistake, RolePlan, ServerPlan};
use crate::vocabulary;
use chaos_node::{ConfigError, Mutant, Nanos, Profile, Target, Value};
use chaos_system::System;
use std::sync::Arc;

/// All values of each option of a target.
pub type OptionValues = Vec<(String, Vec<Value>)>;

/// A system under test.
#[derive(Clone)]
pub enum Subject {
    /// Its nodes are written for chaos, which hosts them.
    Hosted(&'static dyn Target),
    /// It runs its own programs.
    System(Arc<dyn System>),
}

impl Subject {
    pub fn name(&self) -> &str {
        match self {
            Subject::Hosted(target) => target.name(),
            Subject::System(system) => system.name(),
        }
    }

    pub fn about(&self) -> &str {
        match self {
            Subject::Hosted(target) => target.about(),
            Subject::System(system) => system.about(),
        }
    }

    pub fn profile(&self) -> Profile {
        match self {
            Subject::Hosted(target) => target.profile(),
            Subject::System(system) => system.profile(),
        }
    }

    /// Properties that hold only while an option is on.
    pub fn conditions(&self) -> &'static [(&'static str, &'static str)] {
        self.hosted().map_or(&[], Target::conditions)
    }

    pub fn mutants(&self) -> Vec<Mutant> {
        self.hosted().map_or(Vec::new(), Target::mutants)
    }

    /// The smallest cluster that works.
    pub fn min_nodes(&self) -> u16 {
        match self {
            Subject::Hosted(target) => target.min_nodes(),
            Subject::System(system) => system.min_nodes(),
        }
    }

    /// The options that seeds draw unless the workload sets them.
    pub fn variety(&self) -> OptionValues {
        let all = self.hosted().map_or(Vec::new(), Target::variety);
        all.into_iter().map(|(key, values)| (key.to_owned(), values)).collect()
    }

    /// Checks its settings for a cluster of this size.
    pub fn check(&self, plan: &TargetPlan, nodes: u16) -> Result<(), ConfigError> {
        let known: Vec<&str> = self.mutants().iter().map(|mutant| mutant.name).collect();
        if let Some(name) = plan.mutant.clone().filter(|name| !known.contains(&name.as_str())) {
            return Err(ConfigError::UnknownMutant { name, known });
        }
        match self {
            Subject::Hosted(target) => target.check(&plan.first_node(nodes)),
            Subject::System(system) => system.check(&plan.options, nodes),
        }
    }

    /// The target, if chaos hosts its nodes.
    pub fn hosted(&self) -> Option<&'static dyn Target> {
        match self {
            Subject::Hosted(target) => Some(*target),
            Subject::System(_) => None,
        }
    }

    /// The system, if it runs its own programs.
    pub fn system(&self) -> Option<Arc<dyn System>> {
        match self {
            Subject::Hosted(_) => None,
            Subject::System(system) => Some(system.clone()),
        }
    }

    /// Whether clients do this operation if the workload names none.
    pub fn offers(&self, f: &str) -> bool {
        self.system().is_none_or(|system| system.offers(f))
    }

    /// Whether clients can do this operation at all.
    pub fn can(&self, f: &str) -> bool {
        self.system().is_none_or(|system| system.can(f))
    }
}

/// The known systems under test, in the order in which they are listed.
#[derive(Clone)]
pub struct Targets {
    known: Vec<Subject>,
    server: Option<Describe>,
    compose: Option<ReadProject>,
    project: Option<Project>,
}

/// Reads the Compose project that a workload names. The text is the path of the workload.
pub type ReadProject = fn(&str, ComposePlan) -> Result<Project, Mistake>;

/// What a workload needs to know of a Compose project.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Project {
    /// With paths from the working directory, and with the services that clients talk to.
    pub plan: ComposePlan,
    pub roles: Vec<RolePlan>,
    /// The longest `start_period` of its health checks.
    pub start_period: Nanos,
}

/// Makes a system of the server that a workload describes.
pub type Describe = fn(&ServerPlan) -> Result<Arc<dyn System>, Mistake>;

impl Targets {
    /// No target, and no server that a workload describes.
    pub fn none() -> Targets {
        Targets { known: Vec::new(), server: None, compose: None, project: None }
    }

    /// These.
    pub fn new(known: Vec<Subject>, server: Describe) -> Targets {
        known.iter().filter_map(Subject::hosted).for_each(vocabulary::register);
        Targets { known, server: Some(server), compose: None, project: None }
    }

    /// With a reader of Compose projects.
    #[must_use]
    pub fn with_compose(self, read: ReadProject) -> Targets {
        Targets { compose: Some(read), ..self }
    }

    /// With a Compose project that was read before, and takes the place of any other.
    #[must_use]
    pub fn with_project(self, project: Option<Project>) -> Targets {
        Targets { project, ..self }
    }

    /// These as well; one of the same name as an earlier one takes its place.
    #[must_use]
    pub fn with(mut self, more: &[&'static dyn Target]) -> Targets {
        self.known.retain(|known| more.iter().all(|target| target.name() != known.name()));
        more.iter().copied().for_each(vocabulary::register);
        self.known.extend(more.iter().copied().map(Subject::Hosted));
        self
    }

    /// The target, if there is one alone. Then workloads need not name it.
    pub fn only(&self) -> Option<&Subject> {
        self.known.first().filter(|_| self.known.len() == 1)
    }

    /// The target of that name.
    pub fn find(&self, name: &str) -> Option<Subject> {
        self.known.iter().find(|target| target.name() == name).cloned()
    }

    /// The target of a plan.
    ///
    /// # Errors
    /// If there is none of that name, or the description of a server is wrong.
    pub fn of(&self, plan: &TargetPlan) -> Result<Subject, String> {
        match plan.server() {
            None => self.find(&plan.name).ok_or_else(|| format!("unknown target `{}`", plan.name)),
            Some(described) => match self.server(described) {
                Ok(server) => Ok(Subject::System(server)),
                Err(Mistake { key, message }) => Err(format!("target: {key}: {message}")),
            },
        }
    }

    /// The server that a workload describes.
    ///
    /// # Errors
    /// If its description is wrong, or nothing here can run a server.
    pub fn server(&self, described: &ServerPlan) -> Result<Arc<dyn System>, Mistake> {
        match self.server {
            Some(describe) => describe(described),
            None => {
                let message = "only the program `chaos` runs servers".to_owned();
                Err(Mistake { key: "run", message })
            }
        }
    }

    /// The Compose project that a workload names.
    ///
    /// # Errors
    /// If it cannot be read or run.
    pub fn project(&self, workload: &str, named: ComposePlan) -> Result<Project, Mistake> {
        if let Some(project) = &self.project {
            return Ok(project.clone());
        }
        let message = "only the program `chaos` runs Compose projects".to_owned();
        self.compose.ok_or(Mistake { key: "compose", message })?(workload, named)
    }

    /// Their names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.known.iter().map(Subject::name)
    }

    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = &Subject> {
        self.known.iter()
    }
}
