//! A lost write is found behind an accepted stale read, and behind a lease that only a jump of the date ends.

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

/// After a restart it waits for 12 hours. With `forgets` it then has no data, and with `expires` its data lasts for an hour.
const LEASED: &str = r#"
use IO::Socket::INET;
my ($quirk, $log, %data, %time) = ($ARGV[0], "$ENV{CHAOS_DATA}/log");
my $ready = -e $log ? time + 12 * 3600 : 0;
if ($quirk ne 'forgets' and open my $old, $log) { for (<$old>) { my ($key, $value) = split; ($data{$key}, $time{$key}) = ($value, time) } }
open my $new, '>>', $log;
my $server = IO::Socket::INET->new(LocalPort => $ENV{CHAOS_PORT}, Listen => 128, ReuseAddr => 1) or die;
while (my $client = $server->accept) {
    my ($command, $key, $value) = split ' ', scalar <$client>;
    next if time < $ready;
    delete $data{$key} if $quirk eq 'expires' and time > $time{$key} + 3600;
    if ($command eq 'GET') { print $client defined $data{$key} ? "VALUE $data{$key}\n" : "none\n"; next }
    ($data{$key}, $time{$key}) = ($value, time);
    syswrite $new, "$key $value\n";
    print $client "OK\n";
}
"#;

#[test(slow, needs(Kernel, Program("perl")))]
fn a_loss_after_a_jump_of_the_date_counts_unless_the_jump_alone_loses_data() {
    let (target, _) = WORKLOAD.split_once("accept:").unwrap();
    let steps =
        "steps: [send: { op: put, value: '1' }, kill: { nodes: [n1] }, start: { nodes: [n1] }]";
    for (quirk, code, expected) in [
        ("keeps", 0, "1 run valid"),
        ("forgets", 1, "linearizable/lost-write"),
        ("expires", 2, "advanced the date"),
    ] {
        let home = Home::with(
            &format!("{target}{steps}").replace("store.pl", &format!("store.pl {quirk}")),
        );
        home.write("store.pl", LEASED);
        let run = ["run", "w.yaml", "--exact", "-n", "1", "--seed", "1", "--no-shrink"];
        says(&home.chaos(&run).code(code), expected);
    }
}
