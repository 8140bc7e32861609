//! `plan.json`, which is flat, and the fingerprints that are computed from it.

use super::{Rules, is_default};
use crate::faults::NodeSpec;
use crate::plan::script::ScriptStep;
use crate::plan::template::Template;
use crate::plan::{
    AllowedLoss, Baseline, Boot, ClientPlan, ClientPolicy, Ending, ExactPlan, Faults, Invariant,
    Lineage, Load, LoggedCrashes, Machine, Noise, Oracle, Overtime, Plan, PlanId, PlannedFault,
    Property, ReadNodes, Refusals, Schedule, Silence, Start, TargetPlan, Timeouts, Wait,
};
use crate::sample::Sample;
use chaos_network::LinkParams;
use chaos_node::{Nanos, NodeId, Value, fnv1a};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The version of the format.
pub const PLAN_VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PlanFile {
    version: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    rules: Rules,
    workload: String,
    seed: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lineage: Option<Lineage>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    boot: Option<Boot>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    noise: Vec<Noise>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    machine: Option<Box<Machine>>,
    #[serde(default, skip_serializing_if = "is_default")]
    preemption: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    focus: Option<String>,
    target: TargetPlan,
    nodes: u16,
    duration: Nanos,
    recovery: Nanos,
    #[serde(default, skip_serializing_if = "is_default")]
    settle: Nanos,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    failover: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lease: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    allowed_loss: Option<AllowedLoss>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leader_changes: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    messages_per_operation: Option<u32>,
    timeouts: Timeouts,
    #[serde(default, skip_serializing_if = "is_default")]
    retries: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    max_value_size: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    sticky: bool,
    clients: Vec<ClientPlan>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    template: Option<Template>,
    network: LinkParams,
    faults: Vec<PlannedFault>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    script: Vec<ScriptStep>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    drill: Vec<NodeSpec>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    tour: Vec<Vec<NodeId>>,
    #[serde(default, skip_serializing_if = "is_default")]
    baseline: BaselineFile,
    final_reads: Vec<Value>,
    #[serde(default = "get", skip_serializing_if = "is_get")]
    read: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    write: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    read_each_node: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unmodelled: Vec<String>,
    model: String,
    checks: Vec<Property>,
    #[serde(default, skip_serializing_if = "is_default")]
    logged_crashes: LoggedCrashes,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    invariants: Vec<Invariant>,
    #[serde(default, skip_serializing_if = "Refusals::is_empty")]
    refusals: Refusals,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct BaselineFile {
    keys: Vec<Value>,
    operations: Vec<String>,
    values_above: u64,
    #[serde(skip_serializing_if = "is_default")]
    streak: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    concurrency: Option<u8>,
    #[serde(default, skip_serializing_if = "is_default")]
    pause: Nanos,
    #[serde(skip_serializing_if = "Option::is_none")]
    timed_keys: Option<usize>,
    startup: Nanos,
    observe: Nanos,
    #[serde(skip_serializing_if = "Option::is_none")]
    overtime: Option<Overtime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    whole_wait: Option<Nanos>,
    #[serde(skip_serializing_if = "is_default")]
    ends_at_violation: bool,
    #[serde(skip_serializing_if = "is_default")]
    awaits_convergence: bool,
    #[serde(skip_serializing_if = "is_default")]
    tries_each_node: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    silence: Option<Silence>,
    #[serde(skip_serializing_if = "is_default")]
    survives_death: bool,
    #[serde(skip_serializing_if = "is_default")]
    can_boot: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    required: Vec<Sample>,
    #[serde(skip_serializing_if = "is_default")]
    starts_empty: bool,
    #[serde(skip_serializing_if = "is_default")]
    starts_unflushed: bool,
    #[serde(skip_serializing_if = "is_default")]
    starts_upgraded: bool,
    #[serde(skip_serializing_if = "is_default")]
    stays_recent: bool,
    #[serde(skip_serializing_if = "is_default")]
    megabytes: u64,
    #[serde(skip_serializing_if = "is_default")]
    ignores_roles: bool,
    #[serde(skip_serializing_if = "is_default")]
    keeps_date: bool,
    #[serde(skip_serializing_if = "is_default")]
    survives_date_jump: bool,
    #[serde(skip_serializing_if = "is_default")]
    needs_success: bool,
}

fn get() -> String {
    "get".to_owned()
}

fn is_get(read: &String) -> bool {
    read == "get"
}

impl From<Plan> for PlanFile {
    fn from(plan: Plan) -> PlanFile {
        let Plan { id, target, nodes, load, schedule, oracle, baseline, exact } = plan;
        let baseline = BaselineFile::new(baseline, &load, &schedule);
        let (faults, script) = match schedule.faults {
            Faults::None => Default::default(),
            Faults::Timetable(faults) => (faults, Vec::new()),
            Faults::Script(steps) => (Vec::new(), steps),
        };
        let (drill, tour) = match schedule.ending {
            Ending::None => Default::default(),
            Ending::Drill(victims) => (victims, Vec::new()),
            Ending::Tour(majorities) => (Vec::new(), majorities),
        };
        let PlanId { workload, seed, lineage, rules } = id;
        let ExactPlan { boot, noise, machine, preemption } = exact;
        let ClientPolicy { timeouts, retries, sticky } = load.policy;
        PlanFile {
            version: PLAN_VERSION,
            workload,
            seed,
            lineage,
            rules,
            boot,
            noise,
            machine,
            preemption,
            timeouts,
            retries,
            sticky,
            target,
            nodes,
            faults,
            script,
            drill,
            tour,
            baseline,
            duration: schedule.duration,
            network: schedule.network,
            read_each_node: load.read_nodes == ReadNodes::Each,
            clients: load.clients,
            max_value_size: load.max_value_size,
            template: load.template,
            focus: load.focus,
            final_reads: load.final_reads,
            read: load.read,
            write: load.write,
            unmodelled: load.unmodelled,
            checks: oracle.checks,
            model: oracle.model,
            recovery: oracle.recovery,
            settle: oracle.settle,
            failover: oracle.failover,
            lease: oracle.lease,
            allowed_loss: oracle.allowed_loss,
            leader_changes: oracle.leader_changes,
            messages_per_operation: oracle.messages_per_operation,
            logged_crashes: oracle.logged_crashes,
            invariants: oracle.invariants,
            refusals: oracle.refusals,
        }
    }
}

impl BaselineFile {
    fn new(baseline: Baseline, load: &Load, schedule: &Schedule) -> BaselineFile {
        let Schedule { start, wait, silence, ignores_roles, .. } = *schedule;
        BaselineFile {
            keys: baseline.keys,
            operations: baseline.operations,
            values_above: baseline.values_above,
            streak: baseline.streak,
            concurrency: baseline.concurrency,
            pause: baseline.pause,
            required: baseline.required,
            can_boot: baseline.can_boot,
            survives_death: baseline.survives_death,
            startup: wait.startup,
            overtime: wait.overtime,
            ends_at_violation: wait.ends_at_violation,
            awaits_convergence: wait.awaits_convergence,
            keeps_date: wait.keeps_date,
            survives_date_jump: wait.survives_date_jump,
            needs_success: wait.needs_success,
            whole_wait: wait.whole_limit,
            observe: start.observe,
            starts_empty: start.is_empty,
            starts_unflushed: start.is_unflushed,
            starts_upgraded: start.is_upgraded,
            stays_recent: start.stays_recent,
            megabytes: start.megabytes,
            timed_keys: load.timed_keys,
            tries_each_node: load.read_nodes == ReadNodes::AnyThenEach,
            silence,
            ignores_roles,
        }
    }

    fn schedule(&self) -> Schedule {
        Schedule {
            start: Start {
                observe: self.observe,
                is_empty: self.starts_empty,
                is_unflushed: self.starts_unflushed,
                is_upgraded: self.starts_upgraded,
                stays_recent: self.stays_recent,
                megabytes: self.megabytes,
            },
            wait: Wait {
                startup: self.startup,
                overtime: self.overtime,
                ends_at_violation: self.ends_at_violation,
                awaits_convergence: self.awaits_convergence,
                keeps_date: self.keeps_date,
                survives_date_jump: self.survives_date_jump,
                needs_success: self.needs_success,
                whole_limit: self.whole_wait,
            },
            ignores_roles: self.ignores_roles,
            silence: self.silence,
            ..Schedule::default()
        }
    }
}

impl TryFrom<PlanFile> for Plan {
    type Error = String;

    #[allow(clippy::too_many_lines, reason = "it has one line for each field")]
    fn try_from(file: PlanFile) -> Result<Plan, String> {
        if file.version != PLAN_VERSION {
            return Err(format!(
                "a plan of version {}, this is version {PLAN_VERSION}",
                file.version
            ));
        } else if !file.script.is_empty() && !file.faults.is_empty() {
            return Err("`script` and `faults` exclude each other: remove one of them".to_owned());
        } else if !file.tour.is_empty() && !file.drill.is_empty() {
            return Err("tour: expected majorities of the nodes, and no `drill`".to_owned());
        }
        let PlanFile { workload, seed, lineage, rules, baseline, .. } = file;
        let PlanFile { boot, noise, machine, preemption, timeouts, retries, sticky, .. } = file;
        let read_nodes = match (file.read_each_node, baseline.tries_each_node) {
            (true, _) => ReadNodes::Each,
            (false, true) => ReadNodes::AnyThenEach,
            (false, false) => ReadNodes::Any,
        };
        let plan = Plan {
            id: PlanId { workload, seed, lineage, rules },
            target: file.target,
            nodes: file.nodes,
            load: Load {
                policy: ClientPolicy { timeouts, retries, sticky },
                timed_keys: baseline.timed_keys,
                read_nodes,
                clients: file.clients,
                max_value_size: file.max_value_size,
                template: file.template,
                focus: file.focus,
                final_reads: file.final_reads,
                read: file.read,
                write: file.write,
                unmodelled: file.unmodelled,
            },
            schedule: Schedule {
                duration: file.duration,
                network: file.network,
                ..baseline.schedule()
            },
            oracle: Oracle {
                checks: file.checks,
                model: file.model,
                recovery: file.recovery,
                settle: file.settle,
                failover: file.failover,
                lease: file.lease,
                allowed_loss: file.allowed_loss,
                leader_changes: file.leader_changes,
                messages_per_operation: file.messages_per_operation,
                logged_crashes: file.logged_crashes,
                invariants: file.invariants,
                refusals: file.refusals,
            },
            baseline: Baseline {
                keys: baseline.keys,
                operations: baseline.operations,
                values_above: baseline.values_above,
                streak: baseline.streak,
                concurrency: baseline.concurrency,
                pause: baseline.pause,
                required: baseline.required,
                can_boot: baseline.can_boot,
                survives_death: baseline.survives_death,
            },
            exact: ExactPlan { boot, noise, machine, preemption },
        };
        Ok(plan
            .with_faults(file.faults)
            .with_script(file.script)
            .with_drill(file.drill)
            .with_tour(file.tour))
    }
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        PlanFile::from(self.clone()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Plan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
        PlanFile::deserialize(deserializer)?.try_into().map_err(D::Error::custom)
    }
}

impl Plan {
    /// The same plan with the boot seed that was saved with its run. Runs of older releases have no such seed.
    #[must_use]
    pub fn with_saved_boot(self, seed: Option<u64>) -> Plan {
        match seed {
            Some(seed) => self.with_boot(seed),
            None => self.edited(|new| new.exact.boot = None),
        }
    }

    /// Sixteen hexadecimal digits that identify the plan: a hash of its JSON. The hash omits what plans of earlier releases
    /// did not have. It also omits pinned images, because a saved failure is meant to be tried on later builds.
    pub fn fingerprint(&self) -> String {
        let mut file = PlanFile {
            rules: Rules::default(),
            boot: None,
            machine: None,
            lineage: None,
            baseline: BaselineFile::default(),
            refusals: Refusals::default(),
            ..self.clone().into()
        };
        file.checks.retain(|check| {
            !Property::OF_PROMISES.contains(check)
                && ![Property::ASSERTIONS, Property::REFUSALS].contains(check)
        });
        if let Some(server) = file.target.server_mut() {
            server.pinned = None;
        }
        format!("{:016x}", fnv1a(&serde_json::to_vec(&file).expect("a plan is plain data")))
    }
}

#[cfg(test)]
mod tests {
    use super::{Plan, Rules};
    use crate::testing::plan;
    use serde_json::{Value, json};

    fn file_with(keys: &Value) -> Value {
        let mut file = serde_json::to_value(plan()).unwrap();
        file.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        file
    }

    #[test]
    fn each_switch_of_a_file_survives_the_conversion() {
        let switches = "ends_at_violation awaits_convergence tries_each_node survives_death can_boot starts_empty \
            starts_unflushed starts_upgraded stays_recent ignores_roles keeps_date survives_date_jump needs_success";
        for switch in switches.split_whitespace() {
            let baseline = json!({
                "keys": ["k"], "operations": ["put"], "values_above": 1, "streak": 2, "concurrency": 3, "pause": 5, "megabytes": 6, "timed_keys": 4,
                "startup": 5, "observe": 6, "overtime": { "limit": 7, "has_deadline": false }, "whole_wait": 8,
                "silence": "pause", switch: true,
            });
            let file = file_with(&json!({ "baseline": baseline }));
            let plan: Plan = serde_json::from_value(file.clone()).unwrap();
            assert_eq!(serde_json::to_value(plan).unwrap(), file);
        }
    }

    #[test]
    fn a_contradictory_file_or_one_of_another_version_is_refused() {
        for (keys, expected) in [
            (json!({ "drill": ["n1"], "tour": [[1, 2, 3]] }), "and no `drill`"),
            (json!({ "version": 2 }), "a plan of version 2"),
            (
                json!({ "target": { "name": "a", "program": [], "server": { "api": "kv", "patience": 1 } } }),
                "exclude each other",
            ),
        ] {
            let error = serde_json::from_value::<Plan>(file_with(&keys)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn different_plans_have_different_fingerprints() {
        let (one, mut other) = (plan(), plan());
        assert_eq!(one.fingerprint(), other.fingerprint());
        other.id.seed += 1;
        assert_ne!(one.fingerprint(), other.fingerprint());
        let ruled = |rules| plan().edited(|plan| plan.id.rules = Rules(rules)).fingerprint();
        assert_eq!(ruled(0), ruled(1), "saved failures name the fingerprints of such plans");
        assert_eq!(ruled(1), ruled(2), "a regression is rerun by the present rules");
    }
}
