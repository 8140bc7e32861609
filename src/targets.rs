//! The systems under test that come with the tool.

use crate::server::Server;
use chaos::check::Property;
use chaos::targets::{Subject, Targets};
use chaos_node::Target;
use std::sync::Arc;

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
    Targets::new(known, |plan| Ok(Arc::new(Server::new(plan)?)))
        .with_compose(crate::container::project::read)
}

#[cfg(test)]
mod tests {
    use super::builtin;
    use chaos::check::Property;
    use chaos_checker::Kind;
    use chaos_node::{APIS, Profile};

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
