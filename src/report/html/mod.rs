//! Pages: self-contained files that need no network. Without scripts only the timeline is missing.

mod campaign;
mod counterexample;
mod coverage;
mod cycle;
mod data;
mod findings;
pub(crate) mod history;
mod machine;
mod nights;
mod run;
mod search;
pub(crate) mod sources;
mod story_section;
#[cfg(backend)]
mod why;

pub use campaign::index_page;
pub(crate) use campaign::running_page;
pub(super) use nights::nights_page;
pub use run::run_page;
pub(super) use run::{with_link, with_name, with_place, with_title};
#[cfg(backend)]
pub(super) use why::with_why;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chaos::facts::notes::Exchange;
use chaos::text;
use flate2::Compression;
use flate2::write::GzEncoder;
use maud::{DOCTYPE, Html, html};
use percent_encoding::{AsciiSet, percent_encode};
use serde::Serialize;
use std::io::{self, Write};
use std::path::Path;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// Nothing is loaded from anywhere.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'";

/// Whether what a page shows is still going on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The page reloads itself.
    Running,
    Ended,
}

/// A whole page around its content.
fn page(title: &str, stage: Stage, content: &Html) -> String {
    styled_page(title, stage, "", content)
}

/// The same with further CSS.
fn styled_page(title: &str, stage: Stage, style: &'static str, content: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" data-running[stage == Stage::Running] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                title { (title) }
                style { (Html::from_already_escaped_const(STYLE)) (Html::from_already_escaped_const(style)) }
            }
            body {
                main { (content) }
                footer {
                    "chaos " (env!("CARGO_PKG_VERSION")) ". This page needs no network."
                }
                script { (Html::from_already_escaped_const(SCRIPT)) }
            }
        }
    };
    page.into_string()
}

/// Where a page was written, for `page.js`. Its commands name `folder`, and its links work while its path ends with `home`.
fn place(folder: &Path, home: &Path) -> Html {
    html! { span #place hidden data-folder=(folder.to_string_lossy()) data-home=(home.to_string_lossy()) {} }
}

/// JSON as gzip in base64, which browsers decode. The same data gives the same bytes.
fn compressed(data: &impl Serialize) -> String {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::new(5));
    // The encoder clears its whole output buffer at each write, so it gets one.
    let json = serde_json::to_vec(data).map_err(io::Error::from);
    let written = json.and_then(|json| gzip.write_all(&json));
    // Writing into memory does not fail.
    let bytes = written.and_then(|()| gzip.finish()).unwrap_or_default();
    STANDARD.encode(bytes)
}

/// The names in a folder, as links. Those of folders end with a slash.
pub(crate) fn folder_page(name: &str, entries: &[String]) -> String {
    let content = html! {
        h1 { (name) }
        ul {
            @for entry in entries { li { a href=(href(Path::new(entry))) { (entry) } } }
        }
        @if entries.is_empty() { p { "This folder is empty." } }
    };
    page(name, Stage::Ended, &content)
}

/// A relative URL. Without the first dot, a name with a colon would be a URL of its own.
fn href(path: &Path) -> String {
    const RESERVED: &AsciiSet = &text::URL_RESERVED.remove(b'/');
    format!("./{}", percent_encode(path.as_os_str().as_encoded_bytes(), RESERVED))
}

/// Requests and their responses, each below its caption.
fn exchanges<'a>(all: impl Iterator<Item = (Option<String>, &'a Exchange)>) -> Html {
    html! {
        @for (caption, exchange) in all {
            @if let Some(caption) = caption { h3 { (text::one_line(&caption)) } }
            pre.story {
                "→ " (text::one_line(&exchange.request)) "\n"
                "← " (text::one_line(exchange.response.as_deref().unwrap_or("no response")))
            }
        }
    }
}

/// The lines of a script, for a workload.
fn steps(lines: &[String]) -> Html {
    html! {
        @if !lines.is_empty() {
            pre.story { @for line in lines { (chaos::text::one_line(line)) "\n" } }
        }
    }
}

/// Sets what stands between backticks as code, if they come in pairs.
fn with_code(text: &str) -> Html {
    let parts: Vec<&str> = text.split('`').collect();
    html! {
        @if parts.len().is_multiple_of(2) { (text) } @else {
            @for pair in parts.chunks(2) { (pair[0]) @if let [_, inner] = pair { code { (inner) } } }
        }
    }
}

#[cfg(test)]
mod tests;
