//! The end of a run: the health samples and test commands after the faults, and the assembly of the run's record.

use super::checkpoints::Host;
use super::main_driver::{self, MainDriver};
use super::sampler::Sampler;
use super::template;
use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use crate::cluster::traffic;
use crate::{Recording, line_buffering};
use chaos_node::NodeId;
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::{Payload, Recorded};
use chaos_plan::plan::Plan;
use chaos_property::{Execution, Phases};
use chaos_run::driver::{Command, Driver, Event, RunStatus, Task};
use tokio::time::sleep;

/// Does the work that the driver requests after the load, such as sampling health and running the last test commands.
pub(super) async fn last_tasks(
    cluster: &mut Cluster,
    plan: &Plan,
    driver: &mut Driver<'_>,
    mut sampler: Sampler,
    mut main_drivers: Vec<MainDriver>,
    mut host: Option<&mut dyn Host>,
) -> Result<(), String> {
    driver.begin_ending(cluster.now());
    let mut last_task = None;
    while let Some(command) = driver.command() {
        let was_cancelled = cluster.share_overtime(driver);
        let event = match command {
            Command::Perform(task) => {
                if last_task.replace(task) != Some(task) {
                    begin(cluster, plan, driver.status(), &mut host);
                }
                let mut reading = None;
                match task {
                    Task::Interrupt => template::interrupt(cluster).await?,
                    Task::Sample(stage) => reading = sampler.sample(cluster, plan, stage).await?,
                    Task::Run(kind) => {
                        main_driver::finish(cluster, plan, std::mem::take(&mut main_drivers))
                            .await?;
                        main_driver::run_ending(cluster, plan, kind).await?;
                    }
                }
                Event::Performed(reading)
            }
            Command::Wake { at, alarm } => {
                let is_shortened =
                    |cluster: &Cluster| cluster.overtime.is_cancelled() != was_cancelled;
                cluster.until(sleep(at.saturating_sub(cluster.now()).into()), is_shortened).await?;
                Event::Alarm(alarm)
            }
            other => {
                if let Command::Record(_, payload) = &other
                    && let Payload::Samples(samples) = &**payload
                {
                    sampler.note(cluster, plan, samples);
                }
                cluster.obey(plan, driver, other)?;
                continue;
            }
        };
        driver.on(cluster.now(), event);
    }
    cluster.share_overtime(driver);
    main_driver::await_checks(cluster, plan).await?;
    for node in (1..=plan.nodes).map(NodeId) {
        cluster.traffic.conclude(&mut cluster.context, &cluster.nodes, node);
        if cluster.nodes[node]
            .service
            .as_ref()
            .is_some_and(|service| service.is_done && !service.is_driver)
        {
            cluster.warn_of_sidecars(node, "exited");
        }
    }
    traffic::note_bystanders(&mut cluster.context, plan);
    if !plan.target.is_clientless() && cluster.traffic.is_absent(&cluster.context, &cluster.nodes) {
        cluster.diagnose(Diagnostic::NodesUnconnected { nodes: plan.nodes });
    }
    report_buffers(cluster);
    if let Some(overtime) = plan.schedule.wait.overtime
        && cluster.overtime.is_cancelled()
    {
        cluster.diagnose(Diagnostic::WaitShortened { limit: overtime.limit });
    }
    Ok(())
}

fn begin(cluster: &mut Cluster, plan: &Plan, status: RunStatus, host: &mut Option<&mut dyn Host>) {
    cluster.end_backoff();
    if status != RunStatus::Commands || plan.load.template.is_some() {
        cluster.overtime.status.set(Some(status));
        if let Some(host) = host {
            host.show(status);
        }
    }
}

/// Warns of a program that buffers the log lines which a check reads. `ready` needs no warning, because a missing line
/// fails the boot.
fn report_buffers(cluster: &mut Cluster) {
    let spec = &cluster.context.site.spec;
    if let Some(server) = spec.target.server()
        && (!spec.never_logged.is_empty() || server.leader.is_some() || server.follows.is_some())
        && server.terminal != Some(false)
        && let Some(program) =
            cluster.nodes.iter().flat_map(Node::processes).find_map(line_buffering::unflushed)
    {
        cluster.diagnose(Diagnostic::LogBuffered { program });
    }
}

/// Kills the cluster and collects what happened.
pub fn finish(
    mut cluster: Cluster,
    plan: &Plan,
    driver: Option<Driver<'_>>,
) -> (Recorded, Recording) {
    cluster.freeze_nodes();
    let end = cluster.now();
    let unserved =
        Execution { phases: Phases { end, ..Phases::default() }, ..Execution::default() };
    let planned =
        driver.as_ref().map_or(&*cluster.context.site.spec.faults, Driver::faults).to_vec();
    let driven = driver.map_or(unserved, |driver| driver.finish(end));
    let nodes = cluster.end_nodes();
    let context = &mut cluster.context;
    let faults = cluster.faults.effects(context, &mut cluster.nodes, &planned, driven.faults);
    cluster.nodes.record_forbidden_lines(context);
    let declared = context.assertions.declared();
    cluster.lag.record(context.events.overdue(end));
    let node_cpu = nodes.iter().map(|end| end.cpu).sum();
    cluster.context.site.consoles.take();
    if let Some(diagnostic) = cluster.context.site.client_costs.get().diagnostic(node_cpu)
        && driven.phases.ready.is_some()
    {
        cluster.diagnose(diagnostic);
    }
    let written = cluster.context.site.arena.written();
    if let Some(diagnostic) = written.diagnostic()
        && !plan.target.has_test_command()
    {
        cluster.diagnose(diagnostic);
    }
    let is_proven =
        cluster.context.recorder.has_working_client || cluster.context.site.spec.has_template;
    let (nodes, log_times): (_, Vec<_>) =
        nodes.into_iter().map(|end| (end.record, end.log_times)).unzip();
    let mut execution = cluster.context.recorder.complete(Execution {
        faults,
        messages: cluster.surroundings.take_messages(),
        traffic: cluster.context.site.arena.with_traffic(|links| links.totals().into()),
        node_cpu,
        nodes,
        lag: cluster.lag.longest(),
        lost: cluster.context.site.arena.lost(),
        ..driven
    });
    execution.facts.declared = declared;
    if execution.trouble.is_none() && !is_proven && !plan.starts_without_survey() {
        execution.trouble = cluster.context.launcher.software().doubt(&execution);
    }
    let secrets = cluster.context.launcher.secrets(&cluster.context.site);
    for node in (1..=plan.nodes).map(NodeId).filter(|_| !plan.target.is_test()) {
        execution.facts.listings.extend(cluster.nodes[node].disk.take_listings(node, end));
    }
    chaos_plan::facts::hide_secrets(&mut execution, plan, &secrets);
    for (node, times) in (1..).map(NodeId).zip(log_times) {
        times.add_to(&mut execution, node);
    }
    (execution, Recording::new(&cluster.context.site.arena, secrets, written))
}
