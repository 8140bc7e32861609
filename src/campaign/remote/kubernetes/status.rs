//! What the objects of Kubernetes say about a job.

use super::job::{list, text};
use crate::campaign::remote::Prospects;
use serde_json::Value;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Status<'a> {
    /// Only its events say why.
    NoPod,
    Waiting(Prospects, String),
    Running {
        pod: &'a str,
    },
    /// The container of chaos has exited. Sidecars may still run.
    Exited {
        pod: &'a str,
        reason: &'a str,
    },
    Lost(String),
}

/// `pods` are those of the job, and `container` is the one with chaos.
pub(super) fn of<'a>(job: &Value, pods: &[&'a Value], container: &str) -> Status<'a> {
    if job["spec"]["suspend"] == true {
        return Status::Waiting(Prospects::Queued, "the job is suspended".to_owned());
    }
    let ending = ["Failed", "FailureTarget", "Complete"]
        .iter()
        .find_map(|kind| condition(job, kind, "True"));
    let Some(pod) = pods.iter().find(|pod| !is_deleted(pod)) else {
        let eviction = pods.iter().find_map(|pod| condition(pod, "DisruptionTarget", "True"));
        return match eviction.or(ending) {
            Some(why) => Status::Lost(format!("its pod was deleted ({why})")),
            None if pods.is_empty() => Status::NoPod,
            None => Status::Lost("its pod was deleted".to_owned()),
        };
    };
    let (name, containers) = (text(pod, "/metadata/name"), list(pod, "/status/containerStatuses"));
    let own = containers.iter().find(|status| status["name"] == container);
    let state = own.map_or(&Value::Null, |status| &status["state"]);
    let has_failed = text(pod, "/status/phase") == "Failed";
    if has_failed && !text(pod, "/status/reason").is_empty() {
        Status::Lost(explanation(&pod["status"]))
    } else if !text(state, "/terminated/message").is_empty() {
        Status::Lost(explanation(&state["terminated"]))
    } else if state["terminated"].is_object() {
        Status::Exited { pod: name, reason: text(state, "/terminated/reason") }
    } else if has_failed {
        Status::Lost("its pod failed before chaos started".to_owned())
    } else if state["running"].is_object() {
        Status::Running { pod: name }
    } else {
        pending(pod, &state["waiting"])
    }
}

fn pending(pod: &Value, waiting: &Value) -> Status<'static> {
    const HOPELESS: [&str; 3] =
        ["CreateContainerConfigError", "ErrImageNeverPull", "InvalidImageName"];
    let first =
        list(pod, "/status/initContainerStatuses").iter().map(|status| &status["state"]["waiting"]);
    match first.chain([waiting]).find(|waiting| waiting.is_object()) {
        Some(waiting) if HOPELESS.contains(&text(waiting, "/reason")) => {
            Status::Waiting(Prospects::Refused, explanation(waiting))
        }
        Some(waiting) => Status::Waiting(Prospects::Blocked, explanation(waiting)),
        None => {
            let why = condition(pod, "PodScheduled", "False");
            Status::Waiting(
                Prospects::Blocked,
                why.unwrap_or_else(|| "the pod is pending".to_owned()),
            )
        }
    }
}

pub(super) fn is_deleted(object: &Value) -> bool {
    !text(object, "/metadata/deletionTimestamp").is_empty()
}

fn condition(object: &Value, kind: &str, status: &str) -> Option<String> {
    let mut all = list(object, "/status/conditions").iter();
    all.find(|condition| condition["type"] == kind && condition["status"] == status)
        .map(explanation)
}

fn explanation(status: &Value) -> String {
    format!("{}: {}", text(status, "/reason"), text(status, "/message"))
        .trim_matches([':', ' '])
        .to_owned()
}

/// What the message of a `FailedCreate` event means. Kubernetes has no other field for the cause.
pub(super) fn refusal(message: &str) -> (Prospects, String) {
    let is_final = match message.contains("exceeded quota") {
        true => exceeds_whole_quota(message),
        false => ["is forbidden", "is invalid", "denied"].iter().any(|sign| message.contains(sign)),
    };
    // Each attempt has another name for the pod.
    let reason = message.split_once("is forbidden: ").map_or(message, |(_, reason)| reason);
    (if is_final { Prospects::Refused } else { Prospects::Blocked }, reason.to_owned())
}

/// Reads `requested: cpu=2,pods=1, used: …, limited: cpu=500m,pods=4`. Otherwise the exit of other pods would help.
fn exceeds_whole_quota(message: &str) -> bool {
    let amounts = |label| {
        let all = message.split_once(label).and_then(|(_, rest)| rest.split(' ').next());
        all.unwrap_or_default().split(',').map(|entry| quantity(entry.split_once('=')?.1))
    };
    amounts("requested: ")
        .zip(amounts("limited: "))
        .any(|(wanted, limit)| limit.is_some() && wanted > limit)
}

fn quantity(text: &str) -> Option<f64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let base: f64 = if unit.ends_with('i') { 1024.0 } else { 1000.0 };
    let power = match unit.chars().next() {
        None => 0,
        Some('m') => -1,
        Some(prefix) => "KMGTP".find(prefix.to_ascii_uppercase())? as i32 + 1,
    };
    Some(number.parse::<f64>().ok()? * base.powi(power))
}

#[cfg(test)]
mod tests {
    use super::{Prospects, Status, of, refusal};
    use serde_json::json;

    #[test]
    fn a_quota_is_final_only_if_one_pod_exceeds_it() {
        for (requested, limited, wait) in [
            ("cpu=2", "cpu=8", Prospects::Blocked),
            ("cpu=2", "cpu=1500m", Prospects::Refused),
            ("cpu=2,memory=4Gi", "cpu=2,memory=4G", Prospects::Refused),
            ("memory=512Mi", "memory=1Gi", Prospects::Blocked),
        ] {
            let reason = format!(
                "exceeded quota: q, requested: {requested}, used: cpu=8, limited: {limited}"
            );
            assert_eq!(refusal(&format!("pods \"a\" is forbidden: {reason}")), (wait, reason));
        }
        assert_eq!(
            refusal("Internal error occurred: failed calling webhook").0,
            Prospects::Blocked
        );
    }

    #[test]
    fn a_pod_that_does_not_run_says_why() {
        let state = |state| json!({ "containerStatuses": [{ "name": "chaos", "state": state }] });
        let waits = |reason| state(json!({ "waiting": { "reason": reason } }));
        let unplaced = json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": "no node" }] });
        for (status, expected) in [
            (
                waits("InvalidImageName"),
                Status::Waiting(Prospects::Refused, "InvalidImageName".into()),
            ),
            (waits("ErrImagePull"), Status::Waiting(Prospects::Blocked, "ErrImagePull".into())),
            (unplaced, Status::Waiting(Prospects::Blocked, "no node".into())),
            (json!({ "phase": "Failed", "reason": "Evicted" }), Status::Lost("Evicted".into())),
            (
                state(json!({ "terminated": { "reason": "OOMKilled" } })),
                Status::Exited { pod: "p", reason: "OOMKilled" },
            ),
        ] {
            let pod = json!({ "metadata": { "name": "p" }, "status": status });
            assert_eq!(of(&json!({}), &[&pod], "chaos"), expected);
        }
    }
}
