//! An accepted stale read covers final reads that only lag, but no write that is lost just before them.

use crate::cli_support::{Home, says};

/// It applies the values 1 and 3 late, and never applies 4.
const STORE: &str = r#"
use IO::Socket::INET; use Time::HiRes 'time';
my (%data, @pending);
my $server = IO::Socket::INET->new(LocalPort => $ENV{CHAOS_PORT}, Listen => 128, ReuseAddr => 1) or die;
while (my $client = $server->accept) {
    my ($command, $key, $value) = split ' ', scalar <$client>;
    $data{$_->[1]} = $_->[2] for grep { $_->[0] <= time } @pending;
    @pending = grep { $_->[0] > time } @pending;
    if ($command eq 'GET') { print $client defined $data{$key} ? "VALUE $data{$key}\n" : "none\n"; next }
    if ($value == 1 || $value == 3) { push @pending, [time + 0.5, $key, $value] } elsif ($value != 4) { $data{$key} = $value }
    print $client "OK\n";
}
"#;

const WORKLOAD: &str = "
target:
  run: perl store.pl
  client: { tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }, value: VALUE (.*), missing: none }
nodes: 1
accept: { linearizable/stale-read: The cache lags. }
steps:
  - send: { op: put, value: '1' }
  - send: { op: get }
  - wait: 1s
  - send: { op: get }
  - send: { op: put, value: '2' }
  - send: { op: put, value: 'LAST' }
";

#[test(slow, needs(Kernel, Program("perl")))]
fn the_final_reads_are_repeated_until_they_stop_lagging() {
    for (last, code, expected) in [("3", 0, "accepted"), ("4", 1, "linearizable/lost-write")] {
        let home = Home::with(&WORKLOAD.replace("LAST", last));
        home.write("store.pl", STORE);
        let run = ["run", "w.yaml", "--exact", "-n", "1", "--seed", "1", "--no-shrink"];
        says(&home.chaos(&run).code(code), expected);
    }
}
