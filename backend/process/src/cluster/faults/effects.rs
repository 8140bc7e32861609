//! Completes the record of each fault with its observed effects, such as dropped frames and lost files.

use super::Faults;
use crate::Arena;
use crate::cluster::context::Context;
use crate::cluster::nodes::{Nodes, describe_power_cut};
use chaos_node::NodeId;
use chaos_plan::faults::{Fault, Outage, outage, upgrade};
use chaos_plan::plan::Names;
use chaos_plan::plan::PlannedFault;
use chaos_property::FaultRecord;
use chaos_run::world::Storage;
use chaos_run::world::troubles::with_effects;

impl Faults {
    /// Adds the observed effects to the driver's fault records. A fault that only hit dead nodes is not applied.
    pub fn effects(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        faults: &[PlannedFault],
        records: Vec<FaultRecord>,
    ) -> Vec<FaultRecord> {
        let mut records = self.with_startup(records);
        let (mut harm, clocks) = (std::mem::take(&mut self.harm), &self.clocks);
        clocks
            .reached
            .iter()
            .for_each(|(fault, nodes)| harm.entry(*fault).or_default().clocks = nodes.len() as u64);
        nodes.add_harm(&mut harm);
        for record in &mut records {
            let missed = |at| record.victims.iter().all(|node| self.misses.contains(&(at, *node)));
            // An upgrade of a finished job counts as applied although it killed nothing, since it reruns the job.
            let is_job = |node: &NodeId| {
                nodes[*node].service.as_ref().is_some_and(|service| service.baseline.is_job)
            };
            let runs_job = record.kind == upgrade::KIND.name && record.victims.iter().any(is_job);
            if outage(record).is_some() && record.applied.is_some_and(missed) && !runs_job {
                record.applied = None;
            }
            if let Some(reason) =
                clocks.refusals.get(&record.index).filter(|_| !harm.contains_key(&record.index))
            {
                let skipped = chaos_plan::faults::Struck::skipped(&record.what, reason);
                (record.applied, record.what) = (None, skipped.what);
                record.detail.skipped = skipped.detail.skipped;
            }
        }
        let mut records =
            context.site.arena.with_links(|links, _| with_effects(records, links, "frames", &harm));
        if context.launcher.software().habits().storage == Storage::Kernel {
            let kills = records.iter_mut().filter(|it| outage(it) == Some(Outage::Killed));
            kills.for_each(|record| what_survived(context, nodes, faults, record));
        }
        // Only Compose services are named here. Nodes with roles stay `n1`, `n2`, … until a report renames them.
        let names =
            Some(context.site.spec.target.names()).filter(Names::are_services).unwrap_or_default();
        for record in &mut records {
            let outcomes = self.outcomes.remove(&record.index).unwrap_or_default();
            let (done, failed): (Vec<_>, Vec<_>) = outcomes.into_iter().partition(Result::is_ok);
            let done: Vec<String> = done.into_iter().flatten().collect();
            let tampered =
                || tampered(&context.site.arena, record.index, &faults.get(record.index)?.fault);
            record.effect = (!done.is_empty())
                .then(|| done.join("; "))
                .or_else(tampered)
                .or(record.effect.take());
            record
                .what
                .extend(failed.into_iter().filter_map(Result::err).map(|why| format!(" ({why})")));
            record.effect.iter_mut().chain([&mut record.what]).for_each(|text| names.apply(text));
        }
        records
    }

    /// Replaces the driver's placeholder records for faults during the boot with the real records.
    fn with_startup(&self, mut records: Vec<FaultRecord>) -> Vec<FaultRecord> {
        let early = &self.startup;
        records.retain(|record| early.iter().all(|it| it.index != record.index));
        records.extend(early.iter().cloned());
        records.sort_by_key(|record| record.index);
        records
    }
}

/// Says which segments or requests a fault has hit.
fn tampered(arena: &Arena, index: usize, fault: &Fault) -> Option<String> {
    let hits = || arena.with_middlebox(|middlebox| middlebox.hits(index).collect::<Vec<_>>());
    let counted =
        |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    match fault {
        Fault::Split(_) => {
            let count = hits().into_iter().map(|it| it.1).reduce(|sum, count| sum + count)?;
            Some(format!("{} split", counted(count, "segment")))
        }
        Fault::Reset(reset) if reset.at.is_some() => {
            let count =
                hits().into_iter().map(|(_, count)| count).reduce(|sum, count| sum + count)?;
            Some(format!("{} reset", counted(count, "connection")))
        }
        Fault::Http(_) => {
            let each = hits().into_iter().map(|((from, to), count)| {
                format!(
                    "{} from {} to {}",
                    counted(count, "request"),
                    NodeId(from.0 + 1),
                    NodeId(to.0 + 1)
                )
            });
            each.reduce(|all, next| format!("{all}, {next}"))
        }
        _ => None,
    }
}

/// Says what a kill did to the node's files.
fn what_survived(
    context: &mut Context,
    nodes: &mut Nodes,
    faults: &[PlannedFault],
    record: &mut FaultRecord,
) {
    let Some(effect) = &mut record.effect else { return };
    match faults.get(record.index).map(|planned| &planned.fault) {
        Some(Fault::Wipe(_)) => effect.push_str("; all files are lost"),
        Some(Fault::PowerCut(_)) => {
            let (site, victims) = (context.site.clone(), record.victims.clone());
            victims.iter().for_each(|id| nodes[*id].disk.find_unreached(site.place(*id)));
            let nodes = nodes.iter().filter(|node| victims.contains(&node.id));
            let unreached =
                describe_power_cut(nodes.map(|node| (node.id, &node.disk.cuts)), record);
            unreached.into_iter().for_each(|reason| context.inconclusive(reason));
        }
        _ => effect.push_str("; unsynced writes survive"),
    }
}
