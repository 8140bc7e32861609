//! A client's way to a node.

use super::program::ClientProgram;
use chaos_backend_events::Connection;
use chaos_node::{Reply, Request};
use chaos_system::{Client, Place, Promise};
use std::io;

pub enum Link {
    /// To a node that chaos hosts.
    Hosted(Box<Connection>),
    /// To other software.
    System(Box<dyn Client>),
    /// Through a program of the user's.
    Program(Box<ClientProgram>),
}

impl Link {
    /// Sends a request to one of the nodes that serve clients, and waits for the response.
    pub fn call<'a>(
        &'a mut self,
        request: &'a Request,
        to: &'a Place,
        serving: &'a [Place],
    ) -> Promise<'a, io::Result<Reply>> {
        match self {
            Link::Hosted(connection) => connection.call(request),
            Link::System(client) => client.call(request),
            Link::Program(program) => Box::pin(program.call(request, to, serving)),
        }
    }

    /// Whether it can be used after a timeout. Without numbers, a late response could be taken for the next one.
    pub fn survives_timeouts(&self) -> bool {
        match self {
            Link::Hosted(connection) => !connection.is_sending(),
            Link::System(_) | Link::Program(_) => false,
        }
    }

    /// What is known about a request without a response.
    pub fn silence(&self) -> Option<io::Error> {
        match self {
            Link::Hosted(_) => None,
            Link::System(client) => {
                Some(io::Error::other(format!("no answer to {}", client.unanswered()?)))
            }
            Link::Program(program) => Some(program.hang()),
        }
    }

    /// See [`Client::transcript`].
    pub fn transcript(&mut self) -> Option<(String, Option<String>)> {
        match self {
            Link::Hosted(_) => None,
            Link::System(client) => client.transcript(),
            Link::Program(program) => Some(program.transcript()),
        }
    }
}
