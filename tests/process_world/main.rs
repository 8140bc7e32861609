//! Tests the world of real processes with real programs.
//!
//! A test that enters namespaces needs a process with one thread, which the usual test harness does
//! not give. So this program runs each test, a **scene**, in a process of its own (`scene <name>`).
//! It is also the program of the nodes that a scene starts (`node <part>`).

#![allow(clippy::disallowed_methods, reason = "it tries real processes, sockets and clocks")]

mod clocks;
mod deaths;
#[path = "../harness/mod.rs"]
mod harness;
mod load;
mod network;
mod nodes;
mod processes;
mod stage;
mod troubles;

use chaos_cli::process::Isolation::{Loopback, Namespaces};
use harness::{Need, Tier};
use libtest_mimic::Failed;
use stage::Scene::{self, Alone, On};
use std::process::{Command, ExitCode};

const SCENES: &[(&str, Scene)] = &[
    ("arenas_are_reused", On(Namespaces, load::arenas_are_reused)),
    ("a_large_stream_arrives_whole", On(Namespaces, load::a_large_stream_arrives_whole)),
    ("many_clusters_run_at_once", On(Namespaces, load::many_clusters_run_at_once)),
    ("a_cut_is_one_way", On(Namespaces, network::a_cut_is_one_way)),
    ("no_delayed_frame_is_early", On(Namespaces, network::no_delayed_frame_is_early)),
    ("losses_copies_and_reordering_are_as_configured", On(Namespaces, network::as_configured)),
    ("healthy_links_bypass_the_switch", On(Namespaces, network::healthy_links_bypass_the_switch)),
    ("streams_recover", On(Namespaces, network::streams_recover)),
    ("clients_reach_nodes", On(Namespaces, network::clients_reach_nodes)),
    ("clients_reach_nodes_on_loopback", On(Loopback, network::clients_reach_nodes)),
    ("relays_obey_the_links", On(Loopback, network::relays_obey_the_links)),
    ("a_run_sees_nothing_of_the_last", On(Namespaces, processes::nothing_of_the_last)),
    ("a_run_sees_nothing_of_the_last_on_loopback", On(Loopback, processes::nothing_of_the_last)),
    ("signals_strike_the_group", On(Namespaces, processes::signals_strike_the_group)),
    ("signals_strike_the_group_on_loopback", On(Loopback, processes::signals_strike_the_group)),
    ("a_pause_stops_all_processes", On(Namespaces, processes::a_pause_stops_all)),
    ("a_pause_stops_all_processes_on_loopback", On(Loopback, processes::a_pause_stops_all)),
    ("a_clock_leaps_and_is_set_right", On(Namespaces, troubles::a_clock_leaps_and_is_set_right)),
    ("a_broken_disk_is_no_crash", On(Namespaces, troubles::a_broken_disk_is_no_crash)),
    ("a_slow_disk_delays_syncs", On(Namespaces, troubles::a_slow_disk_delays_syncs)),
    ("a_slow_node_stays_paused", On(Namespaces, troubles::a_slow_node_stays_paused)),
    ("the_end_of_a_run_ends_all", On(Namespaces, processes::the_end_of_a_run_ends_all)),
    ("a_run_given_up_ends_all", On(Namespaces, processes::a_run_given_up_ends_all)),
    ("a_run_given_up_ends_all_on_loopback", On(Loopback, processes::a_run_given_up_ends_all)),
    ("much_output_blocks_no_node", On(Namespaces, processes::much_output_blocks_no_node)),
    ("the_work_of_children_counts", On(Namespaces, processes::the_work_of_children_counts)),
    ("a_missing_program_is_an_error", On(Namespaces, processes::a_missing_program_is_an_error)),
    ("clocks_of_any_program_go_wrong", On(Namespaces, clocks::go_wrong)),
    ("clocks_of_any_program_go_wrong_on_loopback", On(Loopback, clocks::go_wrong)),
    ("a_late_process_gets_the_wrong_time", On(Namespaces, clocks::a_late_process)),
    ("closed_output_is_no_crash", On(Namespaces, processes::closed_output_is_no_crash)),
    ("closed_output_is_no_crash_on_loopback", On(Loopback, processes::closed_output_is_no_crash)),
    (
        "a_crash_is_seen_though_output_is_open",
        On(Namespaces, processes::a_crash_is_seen_though_output_is_open),
    ),
    ("observations_have_a_limit", On(Namespaces, processes::observations_have_a_limit)),
    ("deleted_results_harm_no_node", Alone(deaths::deleted_results_harm_no_node)),
    ("killed_testers_leave_nothing", Alone(deaths::killed_testers_leave_nothing)),
    (
        "killed_testers_leave_nothing_on_loopback",
        Alone(deaths::killed_testers_leave_nothing_on_loopback),
    ),
    ("an_ordinary_user_may", Alone(deaths::an_ordinary_user_may)),
    ("a_machine_is_diagnosed", Alone(deaths::a_machine_is_diagnosed)),
];

const SLOW: &[&str] = &[
    "an_ordinary_user_may",
    "killed_testers_leave_nothing",
    "healthy_links_bypass_the_switch",
    "streams_recover",
    "a_slow_node_stays_paused",
    "a_slow_disk_delays_syncs",
    "a_broken_disk_is_no_crash",
    "a_clock_leaps_and_is_set_right",
];

/// Scenes that end only when they are killed.
const ENDLESS: &[(&str, Scene)] = &[
    ("endless", On(Namespaces, deaths::endless)),
    ("endless_on_loopback", On(Loopback, deaths::endless)),
];

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    match words[..] {
        ["node", part, ref rest @ ..] => nodes::play(part, rest),
        ["scene", name] => stage::play(scene(name)),
        _ => run_all(),
    }
}

fn scene(name: &str) -> Scene {
    let mut all = SCENES.iter().chain(ENDLESS);
    all.find(|(known, _)| *known == name).expect("a scene of that name").1
}

/// Runs the scenes that the command line selects.
fn run_all() -> ExitCode {
    let arguments = harness::arguments();
    let trials = SCENES.iter().map(|&(name, scene)| {
        let tier = if SLOW.contains(&name) { Tier::Slow } else { Tier::Quick };
        harness::trial(&arguments, name, tier, needs(name, scene), || run(name))
    });
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}

fn needs(name: &str, scene: Scene) -> &'static [Need] {
    match (name, scene) {
        (_, On(Namespaces, _)) | ("killed_testers_leave_nothing", _) => &[Need::Namespaces],
        ("an_ordinary_user_may", _) => &[Need::Namespaces, Need::UnprivilegedNamespaces],
        _ => &[],
    }
}

fn run(name: &str) -> Result<(), Failed> {
    // A file, because a pipe would stay open in any process that a failed scene leaves behind.
    let log = tempfile::NamedTempFile::new()?;
    let mut scene = Command::new(std::env::current_exe()?);
    scene.args(["scene", name]).stdout(log.as_file().try_clone()?);
    let status = scene.stderr(log.as_file().try_clone()?).status()?;
    let output = String::from_utf8_lossy(&std::fs::read(log.path())?).into_owned();
    if status.success() { Ok(()) } else { Err(format!("{status}\n{output}").into()) }
}
