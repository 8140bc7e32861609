# A durable set. The argument is its defect.
#
# doubts: the first add fails, and is kept only in memory. loses: the third is acknowledged, and not saved either.
# hangs: only n1 serves, and it stops after 40 requests. waits: an add waits for each peer, for an hour by the date.
use strict;
use warnings;
use IO::Socket::INET;

my ($defect, $path, $requests, $adds, @values) = ($ARGV[0], "$ENV{CHAOS_DATA}/values", 0, 0);
my $is_first_start = !-e $path;
open my $file, '+>>', $path or die $!;
seek $file, 0, 0;
chomp(@values = <$file>);
$file->autoflush;

my %peers = map { $_ => 1 } split ',', $ENV{CHAOS_PEERS} // '';

sub await_peers {
    for my $peer (sort keys %peers) {
        my $deadline = time + 3600;
        sleep 10 until IO::Socket::INET->new(PeerAddr => $peer, Timeout => 1) or time > $deadline;
        delete $peers{$peer} if time > $deadline;
    }
}

sub respond {
    my ($operation, $value) = @_;
    if ($defect eq 'hangs') {
        return 'elsewhere' if $ENV{CHAOS_ID} ne 'n1';
        sleep if ++$requests > 40;
    }
    return '[' . join(',', map { qq("$_") } @values) . ']' if $operation eq 'read';
    await_peers() if $defect eq 'waits';
    push @values, $value;
    $adds += $is_first_start;
    return 'a replica did not respond' if $adds == 1 && $defect =~ /doubts|loses/;
    print {$file} "$value\n" unless $adds == 3 && $defect eq 'loses';
    return 'OK';
}

$SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => $ENV{CHAOS_PORT}, Listen => 99, ReuseAddr => 1) or die $!;
while (my $client = $server->accept) {
    my @words = split ' ', <$client> // '';
    print {$client} respond(@words), "\n" if @words;
}
