//! The steps of `setup`, and their repetition when a session has expired.

use super::Learned;
use super::check::Scope;
use super::exchange::open;
use super::meaning::Stated;
use super::redirect::{self, Hosts, Url};
use super::request::Template;
use super::response::Response;
use super::session::Session;
use super::step::Step;
use super::transcript::Transcript;
use super::wire::Wire;
use super::{headers, issued, login};
use chaos::plan::http::{PLACEHOLDERS, names};
use chaos::plan::server::ServerPlan;
use chaos::plan::setup::{DetailedStep, SetupStep};
use chaos_node::{NodeId, Op, Value};
use chaos_os::sync::lock;
use chaos_system::{Place, Process, Refused, Runner};
use std::io;
use std::sync::{Arc, Mutex};

/// A proxy responds so while the service behind it starts.
const UNAVAILABLE: std::ops::RangeInclusive<u16> = 502..=504;

/// The setup of one cluster.
#[derive(Clone)]
pub(in crate::server) struct Setup {
    pub(in crate::server) plan: Arc<ServerPlan>,
    pub(in crate::server) learned: Arc<Mutex<Learned>>,
}

/// Runs the commands of a login again.
#[derive(Clone)]
pub(in crate::server) struct Shell {
    pub(in crate::server) runner: Runner,
    pub(in crate::server) env: Vec<(String, String)>,
}

impl Shell {
    /// None if the command fails.
    async fn output(&self, run: &str, session: &Session) -> Option<String> {
        let mut process = Process::new("sh").args(["-c", run]);
        process.env = self.env.iter().cloned().chain(session.values.clone()).collect();
        let output = (self.runner)(process, String::new()).await.ok()?;
        let text = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
        output.status.success().then_some(text)
    }
}

impl Setup {
    /// See [`chaos_system::System::set_up`].
    pub(in crate::server) async fn step(
        &self,
        index: usize,
        output: &str,
        cluster: &[Place],
    ) -> io::Result<String> {
        let step = self.plan.setup[index].detailed();
        let node = step.node.as_deref().and_then(|name| self.plan.node_named(name));
        let (hosts, is_tls) =
            (Hosts::of(&self.plan, cluster), self.plan.http().is_some_and(|rules| rules.https));
        let places =
            cluster.iter().filter(|it| node.map_or(hosts.serves(it.node), |node| node == it.node));
        let root = |at: &Place| Url {
            node: at.node,
            address: at.socket(0),
            is_tls,
            target: String::new(),
        };
        let mut roots = Vec::from_iter(places.map(root));
        let mut session = lock(&self.learned).session.clone();
        let did = self.at_any(&step, &mut roots, &hosts, output, &mut session).await?;
        let learned = &mut *lock(&self.learned);
        let cookies = session.cookies_since(&learned.session);
        learned.session = session;
        if login::is_repeated(&self.plan, &step, cookies) {
            learned.logins.push((step.into_owned(), roots));
        }
        Ok(did)
    }

    /// Tries the nodes in turn, and moves the one that serves the step to the front. The step has failed only if it has
    /// failed at all of them.
    async fn at_any(
        &self,
        step: &DetailedStep,
        roots: &mut [Url],
        hosts: &Hosts,
        output: &str,
        session: &mut Session,
    ) -> io::Result<String> {
        let (mut reasons, mut is_final) = (Vec::new(), true);
        for index in 0..roots.len() {
            match self.execute(step, &roots[index], hosts, output, session).await {
                Ok(did) => {
                    roots.rotate_left(index);
                    return Ok(did);
                }
                Err(error) => {
                    is_final &= Refused::reason(&error).is_some();
                    if !reasons.contains(&error.to_string()) {
                        reasons.push(error.to_string());
                    }
                }
            }
        }
        let why = reasons.join("; at another node: ");
        Err(if is_final { io::Error::other(Refused(why)) } else { io::Error::other(why) })
    }

    async fn execute(
        &self,
        step: &DetailedStep,
        root: &Url,
        hosts: &Hosts,
        output: &str,
        session: &mut Session,
    ) -> io::Result<String> {
        let op = Op { f: String::new(), key: Value::Nil, value: Value::Nil };
        let (rule, rules) = (step.rule(), self.plan.http());
        let request = Step { rule: &rule, rules, op: &op, id: None, request_id: "" };
        let mut transcript = Transcript::new(&self.plan);
        let failed = |why| io::Error::other(Refused(why));
        if let Some(run) = &step.run {
            let response = Response::of_output(output);
            let read = request.read(&response, session);
            if !step.capture.is_empty() {
                self.keep_secrets(&response, session);
            }
            read.map_err(|why| {
                failed(format!("{why}: it printed `{}`", transcript.redacted(output)))
            })?;
            return Ok(format!("`{}` succeeded", transcript.redacted(run)));
        }
        let unreached = |error| io::Error::other(format!("{}: {error}", root.address));
        let mut wire = Wire::Http(open(root, rules).await.map_err(unreached)?);
        let from = Url { target: request.path(session), ..root.clone() };
        let sent = request.send(&mut wire, session, &mut transcript).await?;
        let response = sent.as_ref().unwrap_or_else(|failure| &failure.response);
        self.keep_secrets(response, session);
        let status = response.answer.status;
        let is_handover = |to: Url| to.node != from.node && redirect::has_moved(status, &from, &to);
        if redirect::is_redirect(status)
            && hosts.resolve(&from, response.answer.location.as_deref()).is_ok_and(is_handover)
        {
            return Err(io::Error::other(transcript.last_exchange()));
        }
        // A follower may refuse until the first election is over.
        let may_serve_later = |stated: &Option<Stated>| match stated {
            Some(Stated::Redirect(_)) => true,
            Some(Stated::Refused) if hosts.addresses.len() > 1 && hosts.serves(NodeId(2)) => true,
            _ => UNAVAILABLE.contains(&status),
        };
        match sent {
            // Any part of the body may be a credential.
            Ok(_) => Ok(format!("{} → {status}", transcript.last_request())),
            Err(failure) if may_serve_later(&failure.stated) => {
                Err(io::Error::other(failure.reason))
            }
            Err(failure) => Err(failed(failure.reason)),
        }
    }

    /// Remembers what a step received, so that it can be hidden. What the workload itself contains is no secret.
    fn keep_secrets(&self, response: &Response, session: &Session) {
        let workload = serde_json::to_string(&*self.plan).expect("a plan is plain data");
        let tokens =
            if response.answer.status < 400 { issued::tokens(response) } else { Vec::new() };
        let received = session.contents().map(str::to_owned).chain(tokens);
        lock(&self.learned).issued.extend(received.filter(|value| !workload.contains(value)));
    }

    /// Repeats the steps of the login, unless that is under way. It is a task of its own, because hashing a password
    /// may take longer than a client waits.
    pub(super) fn log_in_again(&self, hosts: &Hosts, shell: Option<&Shell>) {
        let learned = &mut *lock(&self.learned);
        if learned.logins.is_empty() || learned.login.as_ref().is_some_and(|it| !it.is_finished()) {
            return;
        }
        let (setup, steps, mut session) =
            (self.clone(), learned.logins.clone(), learned.session.clone());
        let repeated = || steps.iter().map(|(step, _)| step);
        session.values.retain(|name, _| !login::is_renewed(&self.plan, repeated(), name));
        let patience = self.plan.patience.min(chaos_node::Nanos::from_secs(5));
        let (hosts, shell) = (hosts.clone(), shell.cloned());
        let login = async move {
            for (step, mut roots) in steps {
                let mut next = session.clone();
                let output = match &step.run {
                    Some(run) => shell.as_ref()?.output(run, &session).await?,
                    None => String::new(),
                };
                match setup.at_any(&step, &mut roots, &hosts, &output, &mut next).await {
                    Ok(_) => session = next,
                    Err(error)
                        if Refused::reason(&error).is_some()
                            && !login::is_required(&setup.plan, &step) => {}
                    Err(_) => return None,
                }
            }
            lock(&setup.learned).session = session;
            Some(())
        };
        learned.login = Some(
            tokio::task::spawn_local(tokio::time::timeout(patience.into(), login)).abort_handle(),
        );
    }
}

pub(in crate::server) fn check(plan: &ServerPlan) -> Result<(), String> {
    for (index, step) in plan.setup.iter().enumerate() {
        let is_captured = |steps: &[SetupStep], name: &str| {
            steps.iter().filter_map(SetupStep::details).any(|it| it.capture.contains_key(name))
        };
        let is_early = |name: &&str| {
            let is_known = PLACEHOLDERS.contains(name) || plan.captured().any(|it| it == *name);
            is_known && !is_captured(&plan.setup[..index], name)
        };
        let checked = match step.texts().into_iter().flat_map(|text| names(text)).find(is_early) {
            Some(name) => Err(format!("no earlier step captures `${{{name}}}`")),
            None => check_step(plan, &step.detailed()),
        };
        checked.map_err(|why| format!("step {} of `setup`: {why}", index + 1))?;
    }
    Ok(())
}

fn check_step(plan: &ServerPlan, step: &DetailedStep) -> Result<(), String> {
    match (&step.request, &step.run) {
        (Some(request), None) => Template::read(request)
            .map(drop)
            .map_err(|why| format!("{why}; a command is written as `{{ run: COMMAND }}`"))?,
        (None, Some(_)) if !step.headers.is_empty() => {
            return Err("`headers` belong to a `request`".to_owned());
        }
        (None, Some(_)) if step.login == Some(true) && step.node.is_some() => {
            return Err("a command with `in` cannot be repeated: log in by a `request` or by a command without `in`".to_owned());
        }
        (None, Some(_)) => {}
        _ => return Err("expected either `request` or `run`".to_owned()),
    }
    if step.capture.contains_key("id") {
        return Err("`id` is a placeholder of operations: capture it under another name".to_owned());
    }
    step.node.iter().try_for_each(|name| crate::server::roles::check_name(plan, name))?;
    headers::check(&step.headers)?;
    Scope::of_setup(plan).details(&step.rule())
}
