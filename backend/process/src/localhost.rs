//! A network for the commands of one cluster, in which ports of `localhost` lead to nodes, as published ones do in Docker.
//!
//! All clusters share the network of the clients, so they could not have the same ports there. For a scenario, the nodes' own
//! addresses lead to them in the same way.

use crate::namespaces::Netns;
use crate::{Arena, NodeCommand, NodeProcess};
use chaos_backend_switch::rtnl::{Change, LOOPBACK, Rtnl};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{self, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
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
    /// `routes` maps each IPv4 address of the new network to the address to which its connections are forwarded.
    pub(crate) fn new(
        arena: &Arena,
        routes: BTreeMap<SocketAddrV4, SocketAddr>,
    ) -> io::Result<Localhost> {
        let (network, listeners) = arena.new_network(move || {
            let (mut listeners, mut rtnl) = (Vec::new(), Rtnl::open()?);
            let others = BTreeSet::from_iter(
                routes.keys().map(|from| *from.ip()).filter(|ip| !ip.is_loopback()),
            );
            for ip in &others {
                rtnl.address(Change::Add, LOOPBACK, *ip, 32);
            }
            if !others.is_empty() {
                rtnl.commit()?;
            }
            for (from, to) in routes {
                listeners.push((net::TcpListener::bind(from)?, to));
                if *from.ip() == Ipv4Addr::LOCALHOST {
                    // The kernel may lack IPv6.
                    listeners.extend(
                        net::TcpListener::bind((Ipv6Addr::LOCALHOST, from.port()))
                            .map(|it| (it, to)),
                    );
                }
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

    /// Listens on a free port of `localhost` in this network.
    pub(crate) fn listen(&self, arena: &Arena) -> io::Result<TcpListener> {
        let listener = arena
            .enter(self.network.clone(), || net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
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
