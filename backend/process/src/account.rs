//! As whom a process of a run executes.
//!
//! chaos is root, at least in its user namespace or in a guest, and so are nodes by default. A test has the permissions
//! of the user who has started chaos, as in that user's shell.

use chaos_backend_sys::isolate::Identity;
use nix::unistd::{Gid, getegid, geteuid, getgroups};
use serde::{Deserialize, Serialize};

/// The id that a node with `user: ordinary` sees.
const ORDINARY: u32 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum User {
    Root,
    /// Any user but root.
    Ordinary,
    /// The one who has started chaos.
    Caller,
}

/// The ids of a user of the host other than root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub(crate) user: u32,
    group: u32,
    groups: Vec<u32>,
    /// Whether chaos itself is this user, whom its user namespace calls root.
    #[serde(skip)]
    pub(crate) is_tester: bool,
}

impl Account {
    /// That of this process. None for root.
    pub fn current() -> Option<Account> {
        let (user, group) = (geteuid().as_raw(), getegid().as_raw());
        let groups = getgroups().unwrap_or_default().into_iter().map(Gid::as_raw).collect();
        (user != 0).then_some(Account { user, group, groups, is_tester: true })
    }
}

impl User {
    pub(crate) fn identity(self, caller: Option<&Account>) -> Identity {
        match (self, caller) {
            (User::Root, _) | (User::Caller, None) => Identity::Root,
            (User::Ordinary, _) => Identity::Mapped { user: ORDINARY, group: ORDINARY },
            (User::Caller, Some(&Account { user, group, is_tester: true, .. })) => {
                Identity::Mapped { user, group }
            }
            (User::Caller, Some(Account { user, group, groups, .. })) => Identity::Other {
                user: (*user).into(),
                group: (*group).into(),
                groups: groups.iter().copied().map(Gid::from_raw).collect(),
            },
        }
    }
}
