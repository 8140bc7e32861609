//! The usual spellings of fields, operations and outcomes. Case and punctuation do not matter.
//!
//! A word is listed only if it has one meaning. For all others the reader asks for a rename.

/// The name in lower case, without punctuation.
pub(super) fn plain(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn listed(words: &str, word: &str) -> bool {
    words.split_ascii_whitespace().any(|known| known == word)
}

/// What a field holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Client,
    /// The name of the operation.
    Name,
    /// The name of the operation, or its outcome.
    Type,
    Key,
    /// The argument of a write, or the result of a read.
    Value,
    Input,
    Output,
    /// The value that a `cas` compares with.
    Expected,
    /// The value that a `cas` writes.
    New,
    /// The time of an event.
    Time,
    Call,
    Return,
    Status,
    Error,
    /// True if the outcome is unknown.
    Indeterminate,
    /// False if the key does not exist.
    Found,
    /// False if a `cas` did not match.
    Applied,
    /// Nothing that changes a verdict.
    Note,
}

const ROLES: [(Role, &str); 15] = [
    (
        Role::Client,
        "process processid proc pid client clientid cid thread threadid tid worker workerid \
         session sessionid goroutine",
    ),
    (
        Role::Name,
        "f op operation optype opname opkind operationtype method cmd command action func function",
    ),
    (Role::Type, "type kind"),
    (Role::Key, "key k"),
    (Role::Value, "value val v"),
    (Role::Input, "input in arg args argument arguments request req params writevalue written"),
    (
        Role::Output,
        "output out result res response resp reply returnvalue retval got gotvalue observed \
         readvalue",
    ),
    (Role::Expected, "expected expectedvalue expect old oldvalue from compare"),
    (Role::New, "new newvalue to"),
    (Role::Status, "status outcome ok success succeeded acked acknowledged"),
    (Role::Error, "error err errormessage errormsg errmsg errorcode exception"),
    (Role::Indeterminate, "unknown indeterminate ambiguous pending timeout timedout"),
    (Role::Found, "found exists present"),
    (Role::Applied, "applied swapped"),
    (
        Role::Note,
        "ignore id index idx opid operationid requestid reqid seq sequence node nodeid host server \
         endpoint addr address replica leader term attempt attempts retries comment note notes \
         date datetime unnamed0",
    ),
];

const TIMES: [(Role, &str); 4] = [
    (Role::Call, "call called start started begin invoke invoked invocation inv sent send request"),
    (
        Role::Return,
        "return returned ret end ended finish finished complete completed completion stop \
         received recv response resp",
    ),
    (Role::Time, "time timestamp ts t at when"),
    (Role::Note, "latency duration elapsed"),
];

impl Role {
    pub(super) fn is_argument(self) -> bool {
        matches!(self, Role::Value | Role::Input)
    }

    pub(super) fn of(name: &str) -> Option<Role> {
        let word = plain(name);
        let exact = ROLES.iter().find(|(_, words)| listed(words, &word));
        match exact {
            _ if word.is_empty() => Some(Role::Note),
            Some((role, _)) => Some(*role),
            None => time(&word).map(|(role, _)| role),
        }
    }
}

/// Suffixes of times, with the power of ten of their nanoseconds.
const UNITS: [(u8, &str); 4] = [
    (0, "ns nano nanos unixnano unixns"),
    (3, "us µs micro micros"),
    (6, "ms milli millis unixms"),
    (9, "s sec secs seconds"),
];

/// Takes apart names such as `call`, `start_time_us` and `t_end`.
fn time(word: &str) -> Option<(Role, Option<u8>)> {
    const AFFIXES: [&str; 6] = ["", "time", "timestamp", "ts", "t", "at"];
    let role = |name: &str| {
        let stems =
            AFFIXES.iter().flat_map(|affix| [name.strip_suffix(affix), name.strip_prefix(affix)]);
        let known = |stem| TIMES.iter().find(|(_, words)| listed(words, stem));
        stems.flatten().find_map(known).map(|(role, _)| *role)
    };
    role(word).map(|role| (role, None)).or_else(|| {
        suffixes().find_map(|(unit, suffix)| Some((role(word.strip_suffix(suffix)?)?, Some(unit))))
    })
}

fn suffixes() -> impl Iterator<Item = (u8, &'static str)> {
    UNITS.into_iter().flat_map(|(unit, words)| words.split(' ').map(move |word| (unit, word)))
}

/// The unit that the name of a time states, as a power of ten of nanoseconds.
pub(super) fn unit(name: &str) -> Option<u8> {
    let last = || {
        let (_, last) = name.rsplit_once('_')?;
        suffixes().find(|(_, suffix)| *suffix == last).map(|(unit, _)| unit)
    };
    time(&plain(name)).map_or_else(last, |(_, unit)| unit)
}

/// Whether a field of this name may say which object an operation is about.
pub(super) fn may_be_key(word: &str) -> bool {
    const KEYS: &str = "k keys obj object register reg var variable item account bucket topic \
        table row path file name doc document resource entity cell slot partition";
    listed(KEYS, word)
}

/// Operations that need an argument.
pub(super) fn writes(f: &str) -> bool {
    matches!(f, "put" | "write" | "append" | "cas" | "add" | "enqueue" | "enq" | "push" | "insert")
}

/// Operations that return something.
pub(super) fn reads(f: &str) -> bool {
    matches!(f, "get" | "read" | "dequeue" | "deq" | "pop" | "poll" | "peek" | "contains")
}

/// Whether a built-in model has an operation of this name.
pub(super) fn is_operation(f: &str) -> bool {
    // Each event of a history asks, so the frequent ones come first.
    const OTHERS: &str = "txn transfer delete remove drain acquire release lock unlock holder create \
        stat rename generate propose renew";
    reads(f) || writes(f) || listed(OTHERS, f)
}

/// The models' name for an operation such as `Put` or `compare_and_swap`.
pub(super) fn operation(name: &str) -> Option<String> {
    match plain(name) {
        word if is_operation(&word) => Some(word),
        word if word == "set" => Some("put".into()),
        word if word == "del" => Some("delete".into()),
        word if listed("compareandswap compareandset", &word) => Some("cas".into()),
        _ => None,
    }
}

/// Whether an operation of this name adds 1 if it has no argument.
pub(super) fn increments(name: &str) -> bool {
    listed("inc incr increment", &plain(name))
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Ok,
    /// The key does not exist, or the collection is empty.
    Nil,
    /// A `cas` found another value.
    Mismatch,
    Fail,
    Info,
    /// `Fail` for some authors, and `Info` for others.
    Unsuccessful,
}

impl Status {
    pub(super) fn of(word: &str) -> Option<Status> {
        const WORDS: [(Status, &str); 6] = [
            (Status::Ok, "ok true success succeeded done completed committed acked value found"),
            (Status::Nil, "nil null none notfound keynotfound nokey errnokey missing absent empty"),
            (Status::Mismatch, "mismatch casmismatch casfailed"),
            (Status::Fail, "fail aborted rejected"),
            (
                Status::Info,
                "info unknown indeterminate ambiguous pending maybe errmaybe timeout timedout \
                 error err",
            ),
            (Status::Unsuccessful, "false failed failure"),
        ];
        let word = plain(word);
        WORDS.into_iter().find(|(_, words)| listed(words, &word)).map(|(status, _)| status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_times_have_a_role_and_a_unit() {
        let names = [
            ("Call", Role::Call, None),
            ("start_ts", Role::Call, None),
            ("invokedAt", Role::Call, None),
            ("start_time_us", Role::Call, Some(3)),
            ("t_end", Role::Return, None),
            ("Return (ms)", Role::Return, Some(6)),
            ("response_time", Role::Return, None),
            ("response", Role::Output, None),
            ("timestamp_ns", Role::Time, Some(0)),
            ("latency_ms", Role::Note, Some(6)),
        ];
        for (name, role, power) in names {
            assert_eq!((Role::of(name), unit(name)), (Some(role), power), "{name}");
        }
        assert_eq!((Role::of("t0_ms"), unit("t0_ms")), (None, Some(6)));
    }
}
