//! Words the row of a step.

use crate::graph::{Call, Change, Delivery, Graph, Kind, MILLISECOND, Message, Step};
use crate::words::clipped;
use crate::{Arrow, Emphasis, Hidden, Lane, Line, Row, RowKind, Source, Span, Status, Style};
use crate::{Subject, disk};
use chaos_check::explanation::Outcome;
use chaos_check::explanation::words::{count, span};
use chaos_node::{Nanos, NodeId, Observation, Reply, Value};
use chaos_plan::facts::notes::STEP;
use chaos_plan::facts::steps::{Io, NO_TIMERS, TIMERS};
use chaos_plan::faults::kill;
use chaos_plan::plan::stored::specific_effect;
use chaos_plan::vocabulary;
use chaos_property::{FaultRecord, OutageKind};
use std::collections::BTreeSet;

/// Of the different messages that a row receives, and of those that it sends.
const MAX_MESSAGES: usize = 3;
const MAX_FACTS: usize = 6;
const MAX_RESPONSES: usize = 2;

pub(crate) fn styled(style: Style, text: impl Into<String>) -> Span {
    Span { style, text: text.into() }
}

/// The row of one step, or of several that are alike.
pub(crate) fn row(graph: &Graph<'_>, positions: &[usize]) -> Row {
    let (position, steps) =
        (positions[0], Vec::from_iter(positions.iter().map(|step| &graph.steps[*step])));
    let step = steps[0];
    let mut effect = effect(graph, &steps);
    effect.extend(steps.iter().flat_map(|step| &step.marks).map(|mark| vec![mark.clone()]));
    effect.dedup();
    let sent = steps.iter().flat_map(|step| &step.sent).map(|message| &graph.messages[*message]);
    // The trace files the steps of a scenario under a node, which has no part in them.
    let is_requested = step.observed.iter().any(|seen| seen.event() == STEP);
    Row {
        kind: match step.kind {
            _ if is_requested => RowKind::Remark,
            Kind::Call(_) | Kind::Return(_) => RowKind::Client,
            Kind::Fault(_) | Kind::FaultEnd(_) => RowKind::Fault,
            Kind::Remark => RowKind::Remark,
            _ => RowKind::Step,
        },
        time: step.time,
        nodes: steps.iter().filter_map(|step| step.node.filter(|_| !is_requested)).collect(),
        input: input(graph, position),
        effect,
        log: if step.is_of_node() && !is_requested {
            step.state.log(step.state.last)
        } else {
            Vec::new()
        },
        variables: variables(graph, position),
        emphasis: emphasis(graph, &steps),
        lanes: lanes(graph, positions),
        arrows: arrows(&steps, graph),
        lost: sent.filter(|message| message.is_lost()).map(|message| message.record.to).collect(),
        hidden: Hidden::default(),
        subject: subject(graph, step),
    }
}

fn subject(graph: &Graph<'_>, step: &Step<'_>) -> Option<Subject> {
    if let Kind::Fault(fault) | Kind::FaultEnd(fault) = step.kind {
        return Some(Subject::Fault(fault));
    }
    let calls = step.call().into_iter().chain(step.responses()).map(|call| &graph.calls[call]);
    match calls.min_by_key(|call| !call.is_blamed) {
        Some(call) => Some(Subject::Operation(call.operation.index)),
        None => step.received.last().map(|delivery| Subject::Message(delivery.message)),
    }
}

fn emphasis(graph: &Graph<'_>, steps: &[&Step<'_>]) -> Emphasis {
    let step = steps[0];
    let is_retry = matches!(step.kind, Kind::Request(Some(call)) if graph.calls[call].attempts.first().is_some_and(|first| graph.steps[*first].time < step.time));
    let has_changed = step.has_acted() || step.changes.iter().any(|change| change.weight > 0.2);
    let is_unusual = step.received.iter().chain(&step.counted).any(|delivery| delivery.is_unusual);
    if steps.iter().any(|step| step.is_anchor) {
        Emphasis::Anchor
    } else if step.relevance > 0.3
        && (is_retry || !step.marks.is_empty() || (is_unusual && has_changed))
    {
        Emphasis::Unusual
    } else if step.relevance < 0.5 && step.score < 1.1 {
        Emphasis::Minor
    } else {
        Emphasis::Normal
    }
}

fn arrows(steps: &[&Step<'_>], graph: &Graph<'_>) -> Vec<Arrow> {
    let mut arrows = Vec::new();
    for step in steps.iter().filter(|step| step.node.is_some()) {
        for delivery in step.received.iter().chain(&step.counted) {
            let from = Some(graph.messages[delivery.message].record.from);
            arrows.push(Arrow { from, to: step.node, is_unusual: delivery.is_unusual });
        }
        if matches!(step.kind, Kind::Call(_) | Kind::Request(_)) {
            arrows.push(Arrow { from: None, to: step.node, is_unusual: false });
        }
        let is_response = matches!(step.kind, Kind::Return(call) if graph.calls[call].operation.outcome != Outcome::Info);
        if is_response || !step.replies.is_empty() {
            arrows.push(Arrow { from: step.node, to: None, is_unusual: false });
        }
    }
    arrows.sort_unstable();
    arrows.dedup();
    arrows
}

/// The nodes after these steps.
pub(crate) fn lanes(graph: &Graph<'_>, positions: &[usize]) -> Vec<Lane> {
    let time = graph.steps[positions[0]].time;
    let lane = |node: NodeId| {
        let own = positions.iter().find(|step| {
            graph.steps[**step].node == Some(node) && graph.steps[**step].is_of_node()
        });
        let last = own
            .copied()
            .or_else(|| graph.last_step(node, positions[0]))
            .map(|step| &graph.steps[step]);
        let is_active = |from: Option<Nanos>, to: Option<Nanos>| {
            from.is_some_and(|from| from <= time) && to.is_none_or(|to| to > time)
        };
        let outage = graph
            .outages
            .iter()
            .find(|outage| outage.node == node && is_active(Some(outage.from), outage.to));
        let status = match outage.map(|outage| outage.kind) {
            _ if last.is_some_and(|step| matches!(step.kind, Kind::Death(_) | Kind::Crash)) => {
                Status::Down
            }
            Some(OutageKind::Paused) => Status::Paused,
            Some(_) if own.is_none() => Status::Down,
            _ => Status::Up(last.and_then(|step| step.state.role)),
        };
        let has_fault = graph
            .faults
            .iter()
            .any(|fault| fault.victims.contains(&node) && is_active(fault.applied, fault.ended));
        Lane { status, term: last.map_or(0, |step| step.state.term), has_fault }
    };
    graph.node_ids().map(lane).collect()
}

fn client(call: &Call) -> String {
    format!("client {}", call.operation.process)
}

fn asked(call: &Call) -> String {
    clipped(&call.operation.asked(), 70)
}

fn input(graph: &Graph<'_>, position: usize) -> Vec<Line> {
    let step = &graph.steps[position];
    let line = match step.kind {
        Kind::Start if step.time == Nanos::ZERO => vec![styled(Style::Timer, "start")],
        Kind::Start => vec![styled(Style::Did, "RESTART")],
        Kind::Timer(name) => vec![styled(Style::Timer, format!("{} timer", clipped(name, 30)))],
        Kind::Continued => vec![styled(Style::Timer, "its previous step continues")],
        Kind::Request(None) => vec![styled(Style::Client, "chaos asks whether it serves")],
        Kind::Request(Some(call)) => request(graph, &graph.calls[call], position),
        Kind::Call(call) => {
            let call = &graph.calls[call];
            vec![styled(Style::Client, format!("{} calls {}", client(call), asked(call)))]
        }
        Kind::Fault(fault) => {
            let fault = &graph.faults[fault];
            let lasts = fault
                .ended
                .filter(|end| *end > step.time)
                .map(|end| format!(", for {}", span(end - step.time)));
            let effect =
                specific_effect(fault).map_or_default(|text| format!(" ({})", clipped(text, 140)));
            vec![styled(
                Style::Did,
                clipped(&fault.what, 160)
                    + &lasts.unwrap_or_default()
                    + &effect
                    + &late_deaths(graph, fault),
            )]
        }
        Kind::FaultEnd(fault) => vec![styled(
            Style::Plain,
            format!("end of: {}", clipped(&graph.faults[fault].what, 160)),
        )],
        _ => Vec::new(),
    };
    let mut lines = Vec::from_iter((!line.is_empty()).then_some(line));
    lines.extend(step.disk.into_iter().flat_map(disk::found));
    let deliveries = Vec::from_iter(step.counted.iter().chain(&step.received));
    let groups = grouped(&deliveries, |delivery| &graph.messages[delivery.message]);
    for group in &groups[groups.len().saturating_sub(MAX_MESSAGES)..] {
        lines.push(received(graph, group));
    }
    if !step.voters.is_empty() {
        let nodes = count(BTreeSet::from_iter(&step.voters).len() as u64 + 1, "node");
        let voters = graph.names(step.voters.iter().copied());
        lines.push(vec![styled(
            Style::Detail,
            format!("senders of such messages: {voters} ({nodes} with itself)"),
        )]);
    }
    lines
}

/// A simulated kill may wait for the next step of each of its victims.
fn late_deaths(graph: &Graph<'_>, fault: &FaultRecord) -> String {
    let mut text = String::new();
    for outage in graph.kills(fault).filter(|_| fault.kind == kill::KIND.name) {
        if Some(outage.from) > fault.applied {
            text +=
                &format!("; {} dies at {:.4}", graph.name(outage.node), outage.from.as_secs_f64());
        }
    }
    text
}

fn request(graph: &Graph<'_>, call: &Call, position: usize) -> Line {
    let (session, sequence) = call.id;
    let session = if session == call.operation.process {
        String::new()
    } else {
        format!(" in session {session}")
    };
    let mut line = vec![styled(
        Style::Client,
        format!("{} #{sequence}{session}: {}", client(call), asked(call)),
    )];
    let waited = graph.steps[position].time.saturating_sub(call.operation.call);
    match call.attempts.iter().position(|attempt| *attempt == position) {
        Some(earlier @ 1..) => {
            line.push(styled(Style::Notice, format!("a retry, attempt {}", earlier + 1)));
        }
        _ if waited > MILLISECOND * 4 => {
            line.push(styled(Style::Notice, format!("called {} ago", span(waited))));
        }
        _ => {}
    }
    line
}

/// By their texts, in the order of each text's first occurrence.
fn grouped<'m, T: Copy>(items: &[T], message: impl Fn(T) -> &'m Message<'m>) -> Vec<Vec<T>> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let text = &message(*item).content.text;
        match groups.iter_mut().rev().take(20).find(|group| message(group[0]).content.text == *text)
        {
            Some(group) => group.push(*item),
            None => groups.push(vec![*item]),
        }
    }
    groups
}

fn received(graph: &Graph<'_>, group: &[&Delivery]) -> Line {
    let message = |delivery: &&Delivery| &graph.messages[delivery.message];
    let senders = graph.names(group.iter().map(|delivery| message(delivery).record.from));
    let mut line = vec![
        styled(Style::Sender, senders + ":"),
        styled(Style::Plain, clipped(&message(&group[0]).content.text, 130)),
    ];
    if let Some(delivery) =
        group.iter().max_by_key(|delivery| delivery.is_unusual).filter(|own| !own.notice.is_empty())
    {
        line.push(styled(Style::Notice, &delivery.notice));
    }
    line
}

fn effect(graph: &Graph<'_>, steps: &[&Step<'_>]) -> Vec<Line> {
    let step = steps[0];
    let reported =
        Vec::from_iter(step.facts.iter().filter(|fact| !fact.is_printed).map(|fact| &*fact.text));
    let mut did = reported[..reported.len().min(MAX_FACTS)].join(" · ");
    if reported.len() > MAX_FACTS {
        did += &format!(" · {} more", reported.len() - MAX_FACTS);
    }
    let mut line = vec![styled(Style::Did, did)];
    match step.kind {
        Kind::Death([]) => line.push(styled(Style::Did, "dies")),
        Kind::Death(files) => {
            line.push(styled(
                Style::Did,
                format!("dies before it has fsynced {}", clipped(&files.join(", "), 80)),
            ));
        }
        Kind::Crash => {
            let crash = step.node.and_then(|node| {
                graph.run.execution.nodes.get(usize::from(node.0) - 1)?.crashed.as_ref()
            });
            let why = crash.map(|crash| {
                format!("{}: {}", crash.status, crash.telling_line().unwrap_or_default())
            });
            line.push(styled(
                Style::Did,
                format!(
                    "CRASHES, {}",
                    clipped(why.unwrap_or_default().trim_end_matches(": "), 200)
                ),
            ));
        }
        Kind::Return(call) => {
            line.push(styled(Style::Client, completion(graph, &graph.calls[call])));
        }
        _ => {}
    }
    let first_send = step.io.iter().position(|io| *io == Io::Send).unwrap_or(step.io.len());
    let (before, after) = step.io.split_at(first_send);
    line.push(disk::writes(before, "", !after.contains(&Io::Fsync)));
    line.push(styled(Style::Client, responses(graph, step)));
    line.push(styled(Style::Sends, sends(graph, steps)));
    line.push(disk::writes(after, "only then ", true));
    line.retain(|span| !span.text.is_empty());
    let printed = step
        .facts
        .iter()
        .filter(|fact| fact.is_printed)
        .map(|fact| vec![styled(Style::Printed, &fact.text)]);
    printed.chain((!line.is_empty()).then_some(line)).collect()
}

fn result(graph: &Graph<'_>, call: &Call, value: &Value) -> String {
    let target = vocabulary::target(&graph.run.plan.target.name);
    match target.and_then(|target| target.describe_result(&call.operation.f, value)) {
        Some(text) => clipped(&text, 130),
        None if *value == Value::Nil && call.operation.f != graph.run.plan.load.read => {
            "ok".to_owned()
        }
        None => clipped(&value.to_string(), 130),
    }
}

fn node_value(value: &chaos_checker::Value) -> Value {
    match value {
        chaos_checker::Value::Nil => Value::Nil,
        chaos_checker::Value::Bool(value) => Value::Bool(*value),
        chaos_checker::Value::Int(value) => Value::Int(*value),
        chaos_checker::Value::Text(text) => Value::Text(text.to_string()),
        chaos_checker::Value::List(values) => Value::List(values.iter().map(node_value).collect()),
    }
}

fn completion(graph: &Graph<'_>, call: &Call) -> String {
    let operation = &call.operation;
    let mut error = operation.error.clone().unwrap_or_default();
    graph.aliases.apply(&mut error);
    let outcome = match operation.outcome {
        Outcome::Ok if !operation.input.is_nil() && operation.output == operation.input => {
            "ok".to_owned()
        }
        Outcome::Ok => result(graph, call, &node_value(&operation.output)),
        Outcome::Fail => format!("failed: {}", clipped(&error, 110)),
        Outcome::Info => format!("outcome unknown: {}", clipped(&error, 110)),
    };
    format!("{}: {} → {}", client(call), asked(call), outcome.trim_end_matches(": "))
}

fn responses(graph: &Graph<'_>, step: &Step<'_>) -> String {
    let mut replies = step.replies.clone();
    replies.sort_by_key(|(call, _)| !graph.calls[*call].is_blamed);
    let mut texts = Vec::new();
    for (position, reply) in replies.iter().take(MAX_RESPONSES) {
        let call = &graph.calls[*position];
        let outcome = match reply {
            Reply::Ok(value) => result(graph, call, value),
            Reply::Fail(error) => format!("failed: {}", clipped(error, 80)),
            Reply::Info(error) => format!("outcome unknown: {}", clipped(error, 80)),
            Reply::Redirect(None) => "try another node".to_owned(),
            Reply::Redirect(Some(node)) => format!("try {}", graph.name(*node)),
        };
        texts.push(match step.kind == Kind::Request(Some(*position)) {
            true => format!("responds at once → {outcome}"),
            false => format!("responds to {}: {} → {outcome}", client(call), asked(call)),
        });
    }
    if replies.len() > MAX_RESPONSES {
        texts.push(format!("{} more", replies.len() - MAX_RESPONSES));
    }
    texts.join("; ")
}

fn sends(graph: &Graph<'_>, steps: &[&Step<'_>]) -> String {
    let step = steps[0];
    let messages = Vec::from_iter(
        steps.iter().flat_map(|step| &step.sent).map(|message| &graph.messages[*message]),
    );
    let mut groups = grouped(&messages, |message| message);
    groups.sort_by_key(|group| !group.iter().any(|message| message.is_novel));
    let mut texts: Vec<(String, Vec<&Message<'_>>)> = Vec::new();
    for group in groups {
        let content = &group[0].content;
        // The row of its arrival has the whole text.
        let is_repeated = group.iter().any(|message| message.is_shown);
        let has_own_words =
            graph.source != Source::Observed || step.facts.iter().all(|fact| fact.is_printed);
        let is_routine =
            step.is_shown && has_own_words && step.has_acted() && step.relevance < 0.85;
        let is_short =
            content.text.len() > 34 && (is_repeated || is_routine || texts.len() >= MAX_MESSAGES);
        let text = if is_short { content.kind.clone() } else { clipped(&content.text, 100) };
        match texts.iter_mut().find(|(known, _)| *known == text) {
            Some((_, same)) => same.extend(group),
            None => texts.push((text, group)),
        }
    }
    let more = texts.split_off(texts.len().min(MAX_MESSAGES + 1)).len();
    let mut all = Vec::new();
    for (mut text, messages) in texts {
        for (sign, is_lost) in [("→", false), ("✕", true)] {
            let mut to = Vec::from_iter(
                messages.iter().filter(|own| own.is_lost() == is_lost).map(|own| own.record.to),
            );
            to.sort_unstable();
            to.dedup();
            if !to.is_empty() {
                text += &format!(" {sign} {}", graph.names(to.into_iter()));
            }
        }
        all.push(text);
    }
    all.extend((more > 0).then(|| format!("{more} more")));
    all.join("; ")
}

/// The changes of a step, the rarest first, as far as they fit. An important step also shows the variables that its
/// trigger names, and a restart those that have survived it.
fn variables(graph: &Graph<'_>, position: usize) -> Line {
    let step = &graph.steps[position];
    let Some(node) = step.node.filter(|_| step.is_of_node()) else { return Line::new() };
    let focus = |name: &str| graph.is_in_focus(name);
    // A new role has other timers, and removes the variables of the old one.
    let has_new_role = step.kind != Kind::Start
        && step.observed.iter().any(|seen| matches!(seen, Observation::Role { .. }));
    let is_expected = |change: &Change<'_>| {
        has_new_role
            && (change.new.is_none() || (change.name == TIMERS && change.new != Some(NO_TIMERS)))
    };
    let is_wanted =
        |change: &&Change<'_>| !step.is_shown || focus(change.name).unwrap_or(!is_expected(change));
    let mut changes = Vec::from_iter(step.changes.iter().filter(is_wanted));
    let rank = |change: &Change<'_>| change.weight + f32::from(focus(change.name) == Some(true));
    changes.sort_by(|one, other| rank(other).total_cmp(&rank(one)));
    let mut line = Vec::from_iter(
        changes.iter().filter_map(|change| Some(styled(Style::Changed, assignment(change)?))),
    );
    let is_restart = step.disk.is_some();
    if step.relevance > 0.75 || step.is_anchor || is_restart {
        let keys = Vec::from_iter(
            step.call()
                .into_iter()
                .chain(step.responses())
                .filter_map(|call| graph.calls[call].key.as_deref()),
        );
        for (name, value) in graph.variables(node, position) {
            let is_named = graph.key_in(name).is_some_and(|key| keys.contains(&key))
                || graph
                    .words(name)
                    .resources
                    .iter()
                    .any(|resource| step.words.resources == [*resource]);
            let has_survived = is_restart && name != TIMERS && focus(name) != Some(false);
            if (is_named || has_survived) && step.changes.iter().all(|change| change.name != name) {
                line.push(styled(
                    Style::Unchanged,
                    format!("{} = {}", clipped(name, 40), clipped(value, 50)),
                ));
            }
        }
    }
    let removed = changes.iter().filter(|change| change.new.is_none());
    let removed = Vec::from_iter(removed.map(|change| change.name));
    if !removed.is_empty() {
        line.push(styled(Style::Unchanged, format!("gone: {}", clipped(&removed.join(", "), 70))));
    }
    let is_important =
        step.is_anchor || step.kind == Kind::Start || step.relevance > 0.75 || !step.is_shown;
    fit(line, if is_important { 130 } else { 70 })
}

fn assignment(change: &Change<'_>) -> Option<String> {
    let (name, new) = (clipped(change.name, 40), clipped(change.new?, 50));
    Some(match change.old {
        Some(old) if old.len() <= 12 || change.weight > 0.4 => {
            format!("{name}: {} → {new}", clipped(old, 40))
        }
        _ => format!("{name} = {new}"),
    })
}

/// The first spans, with about this many characters.
pub(crate) fn fit(mut line: Line, room: usize) -> Line {
    let mut used = 0;
    let fitting = line.iter().take_while(|span| {
        let is_first = used == 0;
        used += span.width();
        is_first || used <= room
    });
    let count = fitting.count();
    if count < line.len() {
        line.truncate(count);
        line.push(styled(Style::Unchanged, "…"));
    }
    line
}
