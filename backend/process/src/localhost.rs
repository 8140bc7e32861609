//! A network for the commands of one cluster, in which ports of `localhost` lead to nodes, as published ones do in Docker.
//!
//! All clusters share the network of the clients, so they could not have the same ports there.

use crate::namespaces::Netns;
use crate::{Arena, NodeCommand, NodeProcess};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::net::{self, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub(crate) struct Localhost {
    network: Arc<Netns>,
    accepted: Rc<Cell<u64>>,
    /// They end when it is dropped.
    _proxies: JoinSet<()>,
}

impl Localhost {
    pub(crate) fn new(arena: &Arena, ports: BTreeMap<u16, SocketAddr>) -> io::Result<Localhost> {
        let (network, listeners) = arena.new_network(move || {
            let mut listeners = Vec::new();
            for (port, to) in ports {
                listeners.push((net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?, to));
                // The kernel may lack IPv6.
                listeners
                    .extend(net::TcpListener::bind((Ipv6Addr::LOCALHOST, port)).map(|it| (it, to)));
            }
            Ok(listeners)
        })?;
        let (mut proxies, accepted) = (JoinSet::new(), Rc::default());
        for (listener, to) in listeners {
            listener.set_nonblocking(true)?;
            proxies.spawn_local(forward(
                TcpListener::from_std(listener)?,
                to,
                Rc::clone(&accepted),
            ));
        }
        Ok(Localhost { network, accepted, _proxies: proxies })
    }

    /// How many connections its ports have accepted.
    pub(crate) fn connections(&self) -> u64 {
        self.accepted.get()
    }

    pub(crate) fn spawn(&self, arena: &Arena, command: &NodeCommand) -> io::Result<NodeProcess> {
        arena.spawn_in(Some(self.network.clone()), command)
    }
}

/// Like Docker's proxy, it accepts a connection and closes it if the node cannot be reached.
async fn forward(listener: TcpListener, to: SocketAddr, accepted: Rc<Cell<u64>>) {
    let mut connections = JoinSet::new();
    while let Ok((mut near, _)) = listener.accept().await {
        accepted.set(accepted.get() + 1);
        while connections.try_join_next().is_some() {}
        connections.spawn_local(async move {
            let mut far = TcpStream::connect(to).await?;
            near.set_nodelay(true).and(far.set_nodelay(true))?;
            copy_bidirectional(&mut near, &mut far).await
        });
    }
}
