//! The machine of an exact run: what a failure needs of it, and the stacks of threads.

use chaos::explanation::{Run, machine};
use chaos::facts::machine_log::MachineLog;
use chaos::text;
use maud::{Html, html};

pub(super) fn cause(lines: &[String]) -> Html {
    html! {
        @if !lines.is_empty() {
            pre.story.caveat { @for line in lines { (text::one_line(line)) "\n" } }
        }
    }
}

pub(super) fn section(run: &Run<'_>) -> Html {
    html! {
        @if let Some(own) = &run.plan.exact.machine {
            section #machine {
                h2 { "Machine" }
                p { (machine::summary(own)) ". The clock starts at " (own.start) "." }
                @for event in &MachineLog::of(run.execution).events {
                    details open[event.is_injected()] {
                        summary { (text::one_line(&machine::event(event, true))) }
                        pre.log { @for frame in &event.stack { (text::one_line(&frame.to_string())) "\n" } }
                    }
                }
            }
        }
    }
}
