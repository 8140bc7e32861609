//! Rules that turn operations into HTTP requests, and responses into results.

mod client;
mod conflict;
mod frames;
mod headers;
mod redirect;
mod request;
mod result;
mod rules;
mod transcript;

pub(super) use client::connect;
pub(super) use rules::{check, offers};

use crate::sync::lock;
use chaos_node::Value;
use chaos_system::Place;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

/// What the clients of one cluster have learned about it.
#[derive(Debug, Default)]
pub(super) struct Learned {
    /// The ids that it chose, by key and element. That of the key itself has the element nil.
    ids: BTreeMap<(Value, Value), String>,
    conflicts: conflict::Conflicts,
    routes: redirect::Routes,
    /// Whether it serves TLS although the rules do not say so. `None` until a request has succeeded or failed.
    needs_tls: Option<bool>,
}

/// The running clusters, by the address of their first nodes.
#[derive(Debug, Default)]
pub(super) struct Clusters(Mutex<BTreeMap<Ipv4Addr, Arc<Mutex<Learned>>>>);

impl Clusters {
    /// Forgets the cluster that had these addresses before.
    pub(super) fn begin(&self, at: &Place) {
        lock(&self.0).remove(&at.addresses[0]);
    }

    pub(super) fn of(&self, at: &Place) -> Arc<Mutex<Learned>> {
        lock(&self.0).entry(at.addresses[0]).or_default().clone()
    }
}
