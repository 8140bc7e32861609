//! The layout of help. `-h` has the flags that most users need, and `--help` has all of them in groups.

use super::args::Cli;
use clap::{Arg, Command, CommandFactory};

/// A subcommand with too many flags for one screen.
struct Layout {
    name: &'static str,
    /// The flags of `-h`.
    common: &'static [&'static str],
    examples: &'static str,
}

const LAYOUTS: [Layout; 4] = [
    Layout {
        name: "run",
        common: &[
            "runs",
            "budget",
            "until-fail",
            "fail-fast",
            "seed",
            "jobs",
            "exact",
            "sim",
            "tests",
            "keep-regressions",
            "junit",
        ],
        examples: "chaos run workload.yaml --exact --until-fail\n  chaos run compose.yaml --budget 10m --junit chaos.xml",
    },
    Layout {
        name: "test",
        common: &["runs", "budget", "until-fail", "seed", "env", "junit"],
        examples: "chaos test -n 200 -- go test -run TestElection\n  chaos test --until-fail -- pytest",
    },
    Layout {
        name: "replay",
        common: &["verify", "runs", "trace", "until", "in"],
        examples: "chaos replay RUN --verify\n  chaos replay RUN --until 2s --in n2",
    },
    Layout {
        name: "shrink",
        common: &["time", "log", "keep-regression"],
        examples: "chaos shrink RUN --time 10m\n  chaos shrink RUN --keep-regression workload.yaml",
    },
];

/// The headings of flags that have none of their own.
const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Which runs",
        &[
            "runs",
            "budget",
            "until-fail",
            "fail-fast",
            "seed",
            "boot",
            "jobs",
            "run-timeout",
            "shard",
            "resume",
            "random",
            "sequential",
            "no-regressions",
        ],
    ),
    (
        "What is tested",
        &[
            "tests",
            "tests-in",
            "without",
            "mutant",
            "images",
            "env",
            "timeout",
            "test-results",
            "rebuild",
        ],
    ),
    ("Mode", &["exact", "sim", "real-time", "isolation", "data-dir"]),
    (
        "Results",
        &[
            "verbose",
            "keep",
            "keep-regressions",
            "no-shrink",
            "out",
            "junit",
            "format",
            "deny-warnings",
        ],
    ),
];

/// The commands by task, for `chaos --help`.
const TASKS: [(&str, &[&str]); 5] = [
    ("Find failures", &["init", "run", "test", "check"]),
    ("Understand a failure", &["open", "serve", "logs", "shrink", "why"]),
    ("Reproduce it, and verify its fix", &["replay", "pack"]),
    ("Work with campaigns", &["merge", "export", "mutants"]),
    (
        "Set up and look up",
        &["doctor", "kernel", "cache", "list", "schema", "completions", "man", "help"],
    ),
];

/// Clap has only one list of commands.
fn by_task(all: &Command) -> String {
    let mut text = String::new();
    for (task, names) in TASKS {
        text += &format!("{task}:\n");
        for name in names {
            let about = all.find_subcommand(name).and_then(Command::get_about);
            text += &format!("  {name:<13}{}\n", about.map_or_default(ToString::to_string));
        }
        text.push('\n');
    }
    format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{text}Options:\n{{options}}{{after-help}}"
    )
}

pub(super) fn command() -> Command {
    let all = Cli::command();
    let template = by_task(&all);
    all.help_template(template).mut_subcommands(|command| {
        let Some(layout) = LAYOUTS.iter().find(|it| it.name == command.get_name()) else {
            return command;
        };
        let examples = format!("Examples:\n  {}", layout.examples);
        command
            .mut_args(|flag| placed(flag, layout))
            .after_help(format!("{examples}\n\n`--help` lists all flags."))
            .after_long_help(examples)
    })
}

fn placed(flag: Arg, layout: &Layout) -> Arg {
    let Some(name) = flag.get_long() else { return flag };
    let (is_rare, group) =
        (!layout.common.contains(&name), GROUPS.iter().find(|(_, all)| all.contains(&name)));
    match group {
        Some((heading, _)) => flag.help_heading(heading).hide_short_help(is_rare),
        None => flag.hide_short_help(is_rare),
    }
}

#[cfg(test)]
mod tests {
    use super::{LAYOUTS, TASKS, command};
    use std::collections::BTreeSet;

    #[test]
    fn each_command_has_a_task() {
        let all = command();
        let visible =
            all.get_subcommands().filter(|own| !own.is_hide_set()).map(|own| own.get_name());
        let listed = TASKS.iter().flat_map(|(_, names)| names.iter().copied());
        assert_eq!(BTreeSet::from_iter(visible), BTreeSet::from_iter(listed));
        assert!(
            command().render_help().to_string().contains("Find failures:\n  init         Write")
        );
    }

    #[test]
    fn short_help_has_the_common_flags_and_examples_that_parse() {
        for layout in LAYOUTS {
            let mut own = command().find_subcommand(layout.name).unwrap().clone();
            let (short, long) = (own.render_help().to_string(), own.render_long_help().to_string());
            assert!(layout.common.iter().all(|it| short.contains(&format!("--{it} "))), "{short}");
            assert!(!short.contains("--out") && long.contains("--out"), "{short}");
            for example in layout.examples.lines() {
                command().try_get_matches_from(example.split_whitespace()).unwrap();
            }
        }
    }
}
