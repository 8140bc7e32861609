//! What the error of an operation in a history says: why its client gave up.
//!
//! The public format of histories has no field for that, so it is a tag before the error. A node's own reason that
//! looks like a tag is quoted, so no text of a node can pass for one.

/// Begins the reason for an attempt without a response.
pub(super) const NO_RESPONSE: &str = "no answer";

/// Whether the last attempt of an operation got no response.
pub fn lacks_response(end: &chaos_checker::Event) -> bool {
    end.error.as_ref().is_some_and(|error| error.contains(NO_RESPONSE))
}

/// What an error says after the name of its node, which is equal for nodes that respond alike.
pub fn after_node(error: &str, node: chaos_node::NodeId) -> &str {
    error.split_once(&node.to_string()).map_or(error, |(_, rest)| rest)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GaveUp {
    /// It must not send the request again.
    TriedOnce,
    TimedOut,
    /// No rule explains the last response.
    Unexplained,
}

impl GaveUp {
    pub const fn tag(self) -> &'static str {
        match self {
            GaveUp::TriedOnce => "tried once",
            GaveUp::TimedOut => "timed out",
            GaveUp::Unexplained => "unexplained response",
        }
    }

    /// None if the operation succeeded, or a node refused it.
    pub fn of(end: &chaos_checker::Event) -> Option<GaveUp> {
        GaveUp::decode(end.error.as_deref()?)
    }

    /// An error without this tag.
    pub fn removed_from(self, error: &str) -> &str {
        error.strip_prefix(self.tag()).map_or(error, |rest| rest.trim_start_matches(": "))
    }

    fn decode(error: &str) -> Option<GaveUp> {
        let (tag, _) = error.split_once(": ")?;
        [GaveUp::TriedOnce, GaveUp::TimedOut, GaveUp::Unexplained]
            .into_iter()
            .find(|known| known.tag() == tag)
    }

    /// The error in a history for the reason that a node gave.
    pub(super) fn escape(reason: String) -> String {
        if GaveUp::decode(&reason).is_some() { format!("`{reason}`") } else { reason }
    }
}

#[cfg(test)]
mod tests {
    use super::GaveUp;

    #[test]
    fn no_reason_of_a_node_is_a_tag() {
        assert_eq!(GaveUp::decode("timed out: no quorum"), Some(GaveUp::TimedOut));
        assert_eq!(GaveUp::decode(&GaveUp::escape("timed out: no quorum".into())), None);
    }
}
