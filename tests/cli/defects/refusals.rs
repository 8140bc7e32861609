//! A write that takes effect although its response counts as a refusal.

use super::run;
use crate::cli_support::says;

/// A register that refuses all writes from the eighth on, but executes that one.
const SERVER: &str = r#"use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => $ENV{CHAOS_PORT}, Listen => 99, ReuseAddr => 1);
my ($value, $writes) = ("missing", 0);
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
    my ($operation, $new) = split " ", <$client> // "" or next;
    if ($operation eq "get") { print {$client} "$value\n"; next }
    $value = $new if ++$writes <= 8;
    print {$client} $writes < 8 ? "OK\n" : "busy\n";
}"#;

#[test(slow, needs(Kernel, Program("perl")))]
fn a_refused_write_is_named_with_its_response_and_its_rule() {
    let command = serde_json::Value::from(format!("exec perl -e '{SERVER}'"));
    let client = "{ tcp: { get: get, put: 'put ${value}' }, missing: missing, refused: busy }";
    let keys = "nodes: 1\nkeys: 1\nclients: 1\nfaults: []\nduration: 1s\nrate: 30/s\nchecks: [linearizable]";
    let ended =
        run(&format!("target: {{ run: {command}, client: {client} }}\n{keys}"), "--exact").code(1);
    says(&ended, "A refused write took effect");
    says(&ended, "busy. The response matched `refused`");
    says(&ended, "linearizable/refused-write");
    assert!(!ended.words().contains("different objects"), "{ended}");
}
