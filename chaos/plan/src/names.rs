//! The names of nodes for people: those of services and roles, and else `n1`, `n2` and so on.
//!
//! Plans, histories and other data always have the numbers.

use chaos_node::NodeId;

/// Those of services, n1 first.
#[derive(Clone, Debug, Default)]
pub struct Names {
    all: Vec<String>,
    are_services: bool,
}

impl Names {
    pub fn new(all: Vec<String>, are_services: bool) -> Names {
        Names { all, are_services }
    }

    /// Whether they are those of a Compose project.
    pub fn are_services(&self) -> bool {
        self.are_services
    }

    pub fn of(&self, node: NodeId) -> String {
        let service = usize::from(node.0).checked_sub(1).and_then(|index| self.all.get(index));
        service.cloned().unwrap_or_else(|| node.to_string())
    }

    pub fn services(&self) -> &[String] {
        &self.all
    }

    /// The node of this name, or else the replicas of this service.
    pub fn find(&self, name: &str) -> Vec<NodeId> {
        let is_replica = |own: &str| {
            own.rsplit_once('-')
                .is_some_and(|(it, number)| it == name && number.parse::<u16>().is_ok())
        };
        let matching = |matches: &dyn Fn(&str) -> bool| -> Vec<NodeId> {
            (1..)
                .map(NodeId)
                .zip(&self.all)
                .filter(|(_, own)| matches(own))
                .map(|it| it.0)
                .collect()
        };
        Some(matching(&|own| own == name))
            .filter(|it| !it.is_empty())
            .unwrap_or_else(|| matching(&is_replica))
    }

    /// Replaces the addresses of nodes in an error message.
    pub fn resolve(&self, text: &mut String) {
        let is_part = |c: char| c.is_ascii_digit() || c == '.';
        let piece = |piece: &str| {
            let address = piece.trim_end_matches(|c: char| !c.is_ascii_digit());
            let number = address.strip_prefix("10.0.0.").and_then(|it| it.parse::<usize>().ok());
            match number.and_then(|it| self.all.get(it.checked_sub(1)?)) {
                Some(name) => format!("{name}{}", &piece[address.len()..]),
                None => piece.to_owned(),
            }
        };
        *text = text.split_inclusive(|c| !is_part(c)).map(piece).collect();
    }

    /// Replaces the numbers in a sentence. Quoted values and paths stay.
    pub fn apply(&self, text: &mut String) {
        if self.all.is_empty() {
            return;
        }
        let is_part = |c: char| c.is_alphanumeric() || "_-/=\"'`".contains(c);
        let piece = |piece: &str| {
            let word = piece.trim_end_matches(|c| !is_part(c));
            match word.parse() {
                Ok(node) => self.of(node) + &piece[word.len()..],
                Err(_) => piece.to_owned(),
            }
        };
        *text = text.split_inclusive(|c| !is_part(c)).map(piece).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::{Names, NodeId};

    fn names() -> Names {
        Names { all: ["web-1", "web-2", "db"].map(str::to_owned).into(), are_services: true }
    }

    #[test]
    fn only_whole_unquoted_numbers_are_replaced() {
        let mut text = "kill n1 n3; n2→n3: read \"n1\" in nodes/n1/log, n12, in1, n3.".to_owned();
        names().apply(&mut text);
        assert_eq!(text, "kill web-1 db; web-2→db: read \"n1\" in nodes/n1/log, n12, in1, db.");
    }

    #[test]
    fn a_service_stands_for_its_replicas() {
        assert_eq!(names().find("web"), [NodeId(1), NodeId(2)]);
        assert_eq!(names().find("web-2"), [NodeId(2)]);
        assert_eq!(names().find("cache"), []);
    }
}
