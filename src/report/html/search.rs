//! The progress of the search, with a plot of what was reached.

use crate::record::CampaignEnd;
use crate::report::search;
use maud::{Html, html};
use std::collections::BTreeMap;

pub(super) fn section(end: &CampaignEnd) -> Html {
    let (caused, sweep, reached) = (search::caused(end), search::sweep(end), search::reached(end));
    html! {
        @if caused.is_some() || sweep.is_some() || reached.is_some() {
            section #search {
                h2 { "Search" }
                @if let Some(caused) = caused {
                    p {
                        "The system went through " (caused) "."
                        @if search::reactions(end).drills > 0 {
                            " A drill takes nodes away once more after the cluster has recovered, and the others must still serve."
                        }
                    }
                }
                @if let Some(sweep) = sweep { p { "The search has done " (super::with_code(&sweep)) "." } }
                @if let Some(reached) = reached {
                    p { "The runs reached " (reached) ". While the curve rises, a longer search is worthwhile." }
                    (plot(end))
                }
            }
        }
    }
}

fn plot(end: &CampaignEnd) -> Html {
    let (all, runs) = search::discoveries(end);
    let corner = |(run, count): (&u64, usize)| {
        (50 + run.saturating_mul(540) / runs, 130 - count * 120 / all.len())
    };
    let corners: BTreeMap<_, _> = all.iter().zip(1..).map(corner).collect();
    let steps: Vec<String> = corners.iter().map(|(x, y)| format!("H{x}V{y}")).collect();
    html! {
        svg viewBox="0 0 600 150" width="100%" height="150" preserveAspectRatio="xMinYMin" role="img" aria-label="Points reached, by run" fill="currentColor" font-size="12" text-anchor="end" {
            path d="M50 5V130H590" fill="none" stroke="currentColor" opacity="0.3" {}
            path d={ "M50 130" (steps.concat()) "H590" } fill="none" stroke="currentColor" stroke-width="2" {}
            text x="44" y="14" { (all.len()) }
            text x="44" y="134" { "0" }
            text x="590" y="146" { "run " (runs) }
        }
    }
}
