# Exits with the reason if its surroundings differ from those that its image declares. Otherwise it prints a metric.
my ($user, @words) = @ARGV;
sub check { $_[0] or die "wrong: $_[1]\n" }
sub text_of { open(my $file, '<', $_[0]) or die "cannot read $_[0]\n"; local $/; <$file> }

check($> == $user, "the user is $>");
check("@words" eq 'two words $$ $(HOME)', "the arguments are @words");
check(readlink('/proc/self/cwd') eq '/data', 'the working directory');
check($ENV{GREETING} eq 'hello, "$USER"', "GREETING is $ENV{GREETING}");
check(open(my $own, '>', 'own'), 'it cannot write to its working directory');
check(open(my $data, '>', "$ENV{SKEP_DATA}/data"), 'it cannot write to SKEP_DATA');
check(-s "$ENV{SKEP_FILES}/src/report.pl", 'its files are missing');
# Bit 12 is NET_ADMIN, and bit 13 is NET_RAW.
my ($capabilities) = text_of('/proc/self/status') =~ /CapBnd:\s*\w{8}(\w{8})/;
check((hex($capabilities) & 0x3000) == 0, 'it can change or bypass the network rules');
# Each job that Skep starts could reap an orphan by chance, so several must go in a row.
for (1 .. 10) {
    my $parent = open(my $pipe, '-|');
    if (!$parent) { if (my $child = fork) { print $child } else { select(undef, undef, undef, 0.05) } exit }
    my $orphan = <$pipe>;
    close $pipe;
    for (1 .. 100) { select(undef, undef, undef, 0.02) if -e "/proc/$orphan" }
    check(!-e "/proc/$orphan", 'an orphan stays a zombie');
}
if ($ENV{IS_ON_AWS}) {
    my ($internet, $stream) = (2, 1);
    socket(my $socket, $internet, $stream, 0);
    check(!connect($socket, pack('S n C4 x8', $internet, 80, 169, 254, 169, 254)), 'it reaches the metadata service');
}
$| = 1;
while (print qq({"metrics": {"isRight": 1}}\n)) { sleep 1 }
