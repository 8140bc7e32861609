//! Decides which values are secrets. They are then [hidden](crate::secrets) in all that a run stores.
//!
//! A value is a secret by its origin, such as the user's environment or the response to a login, or by the name of its
//! variable.

use crate::secret_names::in_variable;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::collections::BTreeSet;

/// A shorter value occurs by chance, unless its name says that it is a secret.
const SHORTEST: usize = 8;
/// The same for lowercase words such as `production`, and for single lines of a key.
const SHORTEST_WORD: usize = 16;

/// The texts to hide.
#[derive(Clone, Debug, Default)]
pub struct KnownSecrets(BTreeSet<String>);

impl KnownSecrets {
    /// Adds a value that may be a secret because of its origin.
    pub fn add(&mut self, value: &str) {
        let value = bare(value);
        let is_word = value.bytes().all(|byte| byte.is_ascii_lowercase());
        if value.len() >= if is_word { SHORTEST_WORD } else { SHORTEST } {
            self.0.insert(value.to_owned());
        }
        self.add_forms(value);
    }

    /// Adds the value of a variable if its name is that of a secret, and otherwise the passwords in it.
    pub fn add_named(&mut self, name: &str, value: &str) {
        for secret in in_variable(name, value).into_iter().map(bare) {
            self.0.insert(secret.to_owned());
            self.add_forms(secret);
        }
    }

    /// Adds a variable of the user's environment.
    pub fn add_variable(&mut self, name: &str, value: &str) {
        self.add(value);
        self.add_named(name, value);
    }

    /// Its Base64 at each alignment, and its lines, which a log may give a prefix each.
    fn add_forms(&mut self, value: &str) {
        if value.len() >= SHORTEST {
            self.0.extend((0..3).map(|offset| in_base64(value, offset)));
        }
        if value.contains('\n') {
            let lines = value.lines().map(str::trim).filter(|line| line.len() >= SHORTEST_WORD);
            self.0.extend(lines.map(str::to_owned));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn into_texts(self) -> Vec<String> {
        Vec::from_iter(self.0)
    }
}

/// A value without its quotes, and without a scheme such as `Bearer`.
fn bare(value: &str) -> &str {
    let schemes = ["Bearer ", "Basic ", "Token "];
    let bare = schemes.iter().find_map(|scheme| value.strip_prefix(scheme));
    bare.unwrap_or(value).trim().trim_matches('"')
}

/// The characters of Base64 that depend only on a value which follows `offset` other bytes.
fn in_base64(value: &str, offset: usize) -> String {
    let encoded = STANDARD_NO_PAD.encode(" ".repeat(offset) + value);
    encoded[(offset * 8).div_ceil(6)..(offset + value.len()) * 8 / 6].to_owned()
}

#[cfg(test)]
mod tests {
    use super::{Engine, KnownSecrets, STANDARD_NO_PAD};
    use crate::secrets::hidden;

    fn of_variables(variables: &[(&str, &str)]) -> Vec<String> {
        let mut known = KnownSecrets::default();
        for (name, value) in variables {
            known.add_variable(name, value);
        }
        known.into_texts()
    }

    #[test]
    fn short_values_and_plain_words_stay_in_logs() {
        let secrets =
            of_variables(&[("A", "1"), ("B", "5432"), ("C", "postgres"), ("D", "Bearer abcd-123")]);
        assert_eq!(hidden("n1 postgres:5432 abcd-123", &secrets), "n1 postgres:5432 ***");
    }

    #[test]
    fn the_name_of_a_secret_hides_a_word_unless_it_contains_the_word() {
        let secrets = of_variables(&[
            ("DB_PASSWORD", "hunter"),
            ("STRIPE_KEY", "sktest"),
            ("POSTGRES_PASSWORD", "postgres"),
            ("URL", "amqp://app:opensesame@queue"),
        ]);
        assert_eq!(hidden("hunter sktest postgres opensesame", &secrets), "*** *** postgres ***");
    }

    #[test]
    fn each_line_of_a_key_is_hidden() {
        let secrets = of_variables(&[("KEY", "MIIEvQIBADANBgkq\nhkiG9w0BAQEFAASC\n==")]);
        let log = "> MIIEvQIBADANBgkq\n> hkiG9w0BAQEFAASC\n";
        assert_eq!(hidden(log, &secrets), "> ***\n> ***\n");
    }

    #[test]
    fn a_password_is_hidden_in_basic_authentication() {
        let secrets = of_variables(&[("WORD", "swordfish")]);
        for (user, shown) in [("a", "YTp***g"), ("ab", "YWI6***"), ("abc", "YWJjOn***A")] {
            assert_eq!(
                hidden(&STANDARD_NO_PAD.encode(format!("{user}:swordfish")), &secrets),
                shown
            );
        }
    }
}
