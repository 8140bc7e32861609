//! `chaos help`: the pages of the manual, so that an installed program needs no checkout.

use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::help::command;
use crate::cli::pager::page;
use anyhow::anyhow;
use regex_lite::{Captures, Regex};

struct Page {
    name: &'static str,
    /// Below `docs`, without `.md`, or below `examples`.
    path: &'static str,
    text: &'static str,
}

macro_rules! pages {
    ($($name:literal $path:literal)*) => {
        &[$(Page { name: $name, path: $path, text: include_str!(concat!("../../../docs/", $path, ".md")) }),*]
    };
}

const PAGES: &[Page] = pages! {
    "start" "getting-started/START"
    "install" "getting-started/INSTALL"
    "runs" "getting-started/RUNS"
    "systems" "getting-started/SYSTEMS"
    "raft" "guides/YOUR_RAFT"
    "lock" "guides/YOUR_LOCK"
    "compose" "guides/COMPOSE"
    "antithesis" "guides/ANTITHESIS"
    "first-workload" "guides/INIT"
    "orders" "guides/ORDERS"
    "invariants" "guides/INVARIANTS"
    "scenarios" "guides/SCENARIOS"
    "operators" "guides/OPERATORS"
    "jepsen" "guides/JEPSEN"
    "tests" "guides/YOUR_TESTS"
    "maelstrom" "guides/MAELSTROM"
    "protocol" "guides/YOUR_PROTOCOL"
    "history" "guides/YOUR_HISTORY"
    "workloads" "guides/WORKLOADS"
    "reports" "guides/REPORTS"
    "secrets" "guides/SECRETS"
    "fixing" "guides/FIXING"
    "coverage" "guides/COVERAGE"
    "exact" "guides/EXACT"
    "ci" "guides/CI"
    "clusters" "guides/CLUSTERS"
    "reference" "reference/REFERENCE"
    "servers" "reference/SERVERS"
    "clients" "reference/CLIENTS"
    "faults" "reference/FAULTS"
    "properties" "reference/PROPERTIES"
    "verdicts" "reference/VERDICTS"
    "diagnostics" "reference/DIAGNOSTICS"
    "search" "reference/SEARCH"
    "limits" "reference/LIMITS"
    "glossary" "reference/GLOSSARY"
};

/// Further names of the page `start`.
const PARTS_OF_START: [&str; 2] = ["tutorial", "server"];

macro_rules! examples {
    ($($name:literal $path:literal)*) => {
        &[$(Page { name: $name, path: $path, text: include_str!(concat!("../../../examples/", $path)) }),*]
    };
}

/// The files that the guides work with.
const EXAMPLES: &[Page] = examples! {
    "raft.py" "raft/raft.py"
    "raft.yaml" "raft/raft.yaml"
    "server.py" "your-server/server.py"
    "client.py" "your-server/client.py"
    "http.yaml" "your-server/http.yaml"
    "lines.yaml" "your-server/lines.yaml"
    "lock/client.py" "lock/client.py"
    "lock/redis.yaml" "lock/redis.yaml"
};

pub(in crate::cli) fn help(topic: &[String]) -> Result<ExitCode, Failure> {
    let mut root = command();
    root.build();
    let text = if topic.is_empty() {
        format!(
            "{}\nPages of the manual, for `chaos help PAGE`:\n{}",
            root.render_help(),
            contents()
        )
    } else if let Some(command) = topic.iter().try_fold(&mut root, |command, name| {
        command.find_subcommand_mut(name).filter(|command| !command.is_hide_set())
    }) {
        command.render_long_help().to_string()
    } else if let Some(example) = EXAMPLES.iter().find(|example| topic == [example.name]) {
        example.text.to_owned()
    } else {
        let topic = topic.join(" ");
        let is_start = PARTS_OF_START.iter().any(|name| name.eq_ignore_ascii_case(&topic));
        let name = if is_start { "start" } else { &topic };
        let found = PAGES.iter().find(|page| page.name.eq_ignore_ascii_case(name));
        with_commands(
            found
                .ok_or_else(|| {
                    anyhow!(
                        "`{topic}` is no command, and none of these pages:\n{}",
                        contents().trim_end()
                    )
                })
                .usage()?
                .text,
        )
    };
    page(&text, true)?;
    Ok(ExitCode::Valid)
}

fn contents() -> String {
    let row = |page: &Page| {
        let title = page.text.lines().next().unwrap_or_default().trim_start_matches("# ");
        format!("  {:<16}{title}\n", page.name)
    };
    PAGES.iter().map(row).collect()
}

/// Replaces each link to a page by the command that prints it. Other links become their text, and images are left out.
fn with_commands(text: &str) -> String {
    let link = Regex::new(r"(!?)\[([^\]\[]+)\]\(([^)#\s]*)(#[^)\s]*)?\)").expect("a valid pattern");
    let replaced = link.replace_all(text, |parts: &Captures<'_>| {
        let (words, target) = (&parts[2], &parts[3]);
        let stem = target.trim_end_matches(".md").rsplit('/').next();
        let example = EXAMPLES.iter().find(|example| target.ends_with(example.path));
        match PAGES.iter().find(|page| page.path.rsplit('/').next() == stem).or(example) {
            _ if !parts[1].is_empty() => String::new(),
            _ if target.contains("://") => parts[0].to_owned(),
            Some(page) => format!("{words} (`chaos help {}`)", page.name),
            None if target.is_empty() => words.to_owned(),
            None => format!("{words} (`{}` in the repository)", target.trim_start_matches("../")),
        }
    });
    replaced.into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_to_an_example_names_the_command_that_prints_it() {
        let text = super::with_commands("[a client](../../examples/lock/client.py)");
        assert_eq!(text, "a client (`chaos help lock/client.py`)");
    }

    #[test]
    fn every_guide_is_a_page_that_no_command_hides() {
        let summary = include_str!("../../../docs/SUMMARY.md");
        for line in summary
            .lines()
            .filter(|line| line.contains("(guides/") || line.contains("(getting-started/"))
        {
            assert!(PAGES.iter().any(|page| line.contains(page.path)), "{line}");
        }
        assert!(PAGES.iter().all(|page| {
            command().find_subcommand(page.name).is_none_or(clap::Command::is_hide_set)
        }));
    }

    #[test]
    fn diagnostics_and_links_name_pages() {
        for code in chaos::diagnostic::CODES {
            assert!(!code.fix.contains("docs/"), "{}", code.name);
            for rest in code.fix.split("`chaos help ").skip(1) {
                assert!(
                    PAGES.iter().any(|page| rest.split('`').next() == Some(page.name)),
                    "{rest}"
                );
            }
        }
        assert_eq!(
            with_commands("[A](../guides/YOUR_RAFT.md#b), [c](#d)![e](f.png)"),
            "A (`chaos help raft`), c"
        );
    }
}
