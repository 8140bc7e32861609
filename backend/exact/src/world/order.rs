//! What a guest is started with: its size, date and variables, and what it sees of the host.

use super::Exact;
use crate::chance::Chance;
use crate::environment;
use crate::protocol::{Order, Task, Time};
use crate::root::Root;
use chaos_backend_process::{Account, Sizes, Visible};
use chaos_plan::plan::{self, ClusterSpec, Date, Plan, TargetPlan};
use chaos_property::Execution;
use std::env;

impl Exact {
    pub(super) fn boot_order(&self, plan: &Plan, spec: ClusterSpec, pause: Time) -> Order {
        let plan::Machine { cpus, start, ordinary_start, .. } = plan::Machine::of(plan);
        let date = Time(if plan.target.is_test() { ordinary_start } else { start }.since_1970());
        Order { cpus, date, ..self.order(Task::Boot(Box::new(spec), pause)) }
    }

    pub(super) fn order(&self, task: Task) -> Order {
        let (target, seed) =
            (task.target(), if let Task::Boot(spec, _) = &task { spec.seed } else { 0 });
        let sees_host = !target.is_some_and(TargetPlan::is_self_contained);
        let mut sizes = target.map_or(Sizes::USUAL, |it| self.sizes(it));
        if let Task::Boot(spec, _) = &task {
            sizes = sizes.for_data(spec.nodes, spec.megabytes);
        }
        Order {
            chance: Chance::of(seed),
            cpus: 1,
            memory: sizes.memory,
            date: Time(Date::UNNAMED.since_1970()),
            variables: environment::variables(target),
            folder: env::current_dir().ok().filter(|_| sees_host).unwrap_or_else(|| "/".into()),
            visible: if sees_host { self.visible(target).into_paths() } else { Vec::new() },
            images: target.filter(|_| sees_host).and_then(|it| self.root(it)).map(Root::images),
            user: Account::current()
                .filter(|_| sees_host && target.is_some_and(TargetPlan::has_test_command)),
            captures: false,
            task,
        }
    }

    fn visible(&self, target: Option<&TargetPlan>) -> Visible {
        let mut visible = self.visible.clone();
        if let Some(target) = target {
            visible.add_named(target);
        }
        visible
    }

    /// See [`Visible::explain`].
    pub(super) fn name_hidden_path(&self, target: &TargetPlan, execution: &mut Execution) {
        if execution.trouble.is_some() {
            self.visible(Some(target)).explain(target, execution);
        }
    }
}
