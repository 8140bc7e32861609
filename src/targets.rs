//! The systems under test that come with the tool.

use crate::platform;
use chaos::check::Property;
use chaos::targets::{Subject, Targets};
use chaos_node::Target;

/// All of them, with the properties that only some of them have.
pub fn builtin() -> Targets {
    Property::add(chaos_gfs_lease::PROPERTIES);
    Property::add(chaos_gossip::PROPERTIES);
    Property::add(chaos_map_reduce::PROPERTIES);
    Property::add(chaos_multi_paxos::PROPERTIES);
    Property::add(chaos_multicast::PROPERTIES);
    Property::add(chaos_paxos::PROPERTIES);
    Property::add(chaos_transactions::PROPERTIES);
    Property::add(chaos_vmware_ft::PROPERTIES);
    let hosted: [&'static dyn Target; 14] = [
        &chaos_raft::Raft,
        &chaos_bully::Bully,
        &chaos_ring::Ring,
        &chaos_gfs_lease::Gfs,
        &chaos_paxos::Paxos,
        &chaos_multi_paxos::MultiPaxos,
        &chaos_zab::Zab,
        &chaos_mongodb::MongoDb,
        &chaos_gossip::Gossip,
        &chaos_multicast::Multicast,
        &chaos_two_phase_commit::TwoPhaseCommit,
        &chaos_scheduler::Scheduler,
        &chaos_vmware_ft::VmwareFt,
        &chaos_map_reduce::MapReduce,
    ];
    let systems = chaos_third_party::systems().into_iter().map(Subject::System);
    let known = hosted.into_iter().map(Subject::Hosted).chain(systems).collect();
    platform::targets(known)
}

#[cfg(test)]
mod tests {
    use super::builtin;
    use crate::report::sample;
    use chaos::check::{Property, Status, check};
    use chaos::facts::Recorded;

    use chaos::testing::{Trace, plan};
    use chaos_checker::{Budget, Kind};
    use chaos_node::{APIS, Nanos, Observation, Profile};
    use chaos_property::{Execution, NodeRecord, Phases};

    /// A run that went through all its phases, in which no node ran and no client was served.
    #[test]
    fn no_property_passes_without_evidence() {
        builtin();
        let time = |seconds| Some(Nanos::from_secs(seconds));
        let phases = Phases {
            ready: time(0),
            healed: time(1),
            recovered: time(2),
            drilled: None,
            end: Nanos::from_secs(9),
        };
        let mut trace = Trace::new();
        trace.reports(1, Observation::Note { topic: "log".to_owned(), text: "hello".to_owned() });
        let mut execution = Recorded::from(Execution { phases, ..trace.execution(3) });
        execution.nodes.fill(NodeRecord::default());
        for property in Property::all() {
            let plan =
                plan().with_checks(vec![*property]).edited(|new| new.load.final_reads = Vec::new());
            let outcomes = check(&plan, &execution, &Budget::default());
            assert_eq!(outcomes[0].checked, Some(0), "{property}: {:?}", outcomes[0].verdict);
            let mut end = sample::campaign();
            end.start.workloads[0].requested = vec![*property];
            sample::edit(&mut end, |runs| {
                runs.truncate(1);
                (runs[0].status, runs[0].outcomes) = (Status::of(&outcomes), outcomes);
            });
            assert_ne!(end.status(), Status::Valid, "{property}");
        }
    }

    #[test]
    fn a_workload_of_one_line_is_valid_for_each_protocol() {
        for target in builtin().iter().filter_map(chaos::targets::Subject::hosted) {
            chaos::sim(target).runs(6).assert_valid();
        }
    }

    /// Its properties are unknown unless each kind of operation has run, which a pattern alone does not ensure.
    #[test]
    fn patterns_give_a_protocol_with_its_own_properties_enough_load() {
        let targets = builtin();
        let mut hosted = targets.iter().filter_map(chaos::targets::Subject::hosted);
        let target = hosted.find(|target| target.name() == "gfs-lease").unwrap();
        chaos::sim(target).runs(48).assert_valid();
    }

    #[test]
    fn profiles_name_existing_operations_models_and_properties() {
        let targets = builtin();
        let own = targets.iter().map(|target| (target.name(), target.profile()));
        let shared = APIS.iter().map(|api: &&Profile| (api.name, **api));
        for (name, profile) in own.chain(shared) {
            assert!(profile.operation(profile.read).is_some_and(|read| read.reads), "{name}");
            assert!(profile.write.is_none_or(|f| profile.operation(f).is_some()), "{name}");
            assert!(profile.operations.iter().any(|operation| operation.weight > 0), "{name}");
            assert!(profile.model.is_none_or(|model| model.parse::<Kind>().is_ok()), "{name}");
            for check in profile.checks {
                assert!(Property::named(check).is_some(), "{name}: {check}");
            }
        }
    }
}
