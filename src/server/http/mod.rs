//! Rules that turn operations into HTTP requests, and responses into results.

mod client;
mod conflict;
mod frames;
mod headers;
mod html;
mod issued;
mod pages;
mod redirect;
mod reply;
mod request;
mod response;
mod result;
mod rules;
mod session;
pub(super) mod setup;
mod step;
mod submit;
mod transcript;

pub(super) use client::connect;
pub(super) use rules::{check, offers};

use crate::sync::lock;
use chaos::plan::setup::DetailedStep;
use chaos_node::Value;
use chaos_system::Place;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use tokio::task::AbortHandle;

/// What the clients of one cluster have learned about it.
#[derive(Debug, Default)]
pub(super) struct Learned {
    /// The ids that it chose, by key and element. That of the key itself has the element nil.
    ids: BTreeMap<(Value, Value), String>,
    conflicts: conflict::Conflicts,
    routes: redirect::Routes,
    /// Whether it serves TLS although the rules do not say so. `None` until a request has succeeded or failed.
    needs_tls: Option<bool>,
    /// That of the setup.
    session: session::Session,
    /// The values, cookies and tokens that the setup received, also those of expired sessions.
    issued: BTreeSet<String>,
    /// The steps that renew it, each with its node, and the task that last did.
    logins: Vec<(DetailedStep, redirect::Url)>,
    login: Option<AbortHandle>,
    /// The session of each acknowledged `submit`, by its value.
    submissions: BTreeMap<Value, session::Session>,
    /// Whether the submission of the trial was ever confirmed.
    has_confirmed: bool,
}

/// The running clusters, by the address of their first nodes.
#[derive(Debug, Default)]
pub(super) struct Clusters(Mutex<BTreeMap<Ipv4Addr, Arc<Mutex<Learned>>>>);

impl Clusters {
    /// Forgets the cluster that had these addresses before.
    pub(super) fn begin(&self, at: &Place) {
        let old = lock(&self.0).remove(&at.addresses[0]);
        old.and_then(|it| lock(&it).login.take()).iter().for_each(AbortHandle::abort);
    }

    /// What the setup of a cluster received that may be a secret.
    pub(super) fn issued(&self, at: &Place) -> Vec<String> {
        lock(&self.of(at)).issued.iter().cloned().collect()
    }

    pub(super) fn of(&self, at: &Place) -> Arc<Mutex<Learned>> {
        lock(&self.0).entry(at.addresses[0]).or_default().clone()
    }
}
