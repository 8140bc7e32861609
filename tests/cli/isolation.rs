//! No process of a run changes the host or reaches its sockets, and a test has the permissions of its user.

use crate::cli_support::images::{BUSYBOX, Layout, busybox_layer};
use crate::cli_support::{ENVIRONMENT, Ended, Home, names, program};
use chaos_cli::exact::kernel;
use serde_json::json;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::net::UnixListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const ROOT: u32 = 0;
const NOBODY: u32 = 65_534;

/// It fails unless it sees the files of the host.
const ATTEMPT: &str = r#"
for place in ../outside linked $(cat places); do
    echo changed > $place/file; rm -f $place/doomed; mkdir -p $place/new; chmod 600 $place/file
    curl --silent --max-time 5 --unix-socket $place/socket http://host/
done >/dev/null 2>&1
test -e ../outside/seen && test -e $(head -n 1 places)/seen
"#;
const CLUSTER: &str = "
target:
  run: sh attempt && echo up && exec sleep 999
  ready: up
  version: sh attempt && echo the version has tried
  setup: [{ run: sh attempt }]
  client: CLIENT
nodes: 1
clients: 1
keys: 1
steps: [inject: { fault: { command: { run: sh attempt && echo the command has tried } } }, wait: 2s]
timeouts: { attempt: 30s, operation: 30s }
recovery: 5m
";
const COMMANDS: &str =
    "{ command: { get: 'sh get ${key}', put: 'sh put ${key} ${value}' }, missing: none }";
const GET: &str = "test -e tried || sh attempt || exit; touch tried; cat k$1 2>&- || echo none";
const PROGRAM: &str = r#"
system("sh attempt") == 0 or die;
$| = 1;
while (<STDIN>) {
    my ($id, $key, $value) = (/"id":(\d+)/, /"key":"(\w+)"/, /"value":("\w+")/);
    if (/"f":"put"/) { open my $file, ">", $key; print $file $value }
    my $read = /"f":"get"/ ? `cat $key 2>&-` : "";
    printf qq({"id":%d,"ok":%s}\n), $id, $read || "null";
}
"#;
const SUITE: &str = "
target:
  run: exec /bin/busybox httpd -f -p 8080
  port: 8080
  tests: sh attempt && curl --silent localhost:8080 > /dev/null && echo 1..1 && echo ok 1
nodes: 1
duration: 200ms
faults: []
";
const COMPOSE: &str = "
services:
  box:
    image: box
    volumes: ['../outside:/outside']
    command: sh -c 'cd /outside && echo changed > file && rm doomed && test ! -S socket && exec httpd -f -p 80'
";

/// A project of a user, and directories elsewhere with files and a listening socket.
struct Machine {
    home: Home,
    user: u32,
    places: Vec<(PathBuf, UnixListener)>,
    _elsewhere: [TempDir; 2],
}

impl Machine {
    fn of(user: u32) -> Machine {
        let home = Home::new();
        let elsewhere = ["/var/lib", "/dev/shm"].map(|above| tempfile::tempdir_in(above).unwrap());
        let others = elsewhere.iter().map(|directory| directory.path().to_owned());
        let others: Vec<_> = others.collect();
        for directory in ["project", "outside"] {
            fs::create_dir(home.path().join(directory)).unwrap();
        }
        home.install(program(), "chaos");
        home.write("project/attempt", ATTEMPT);
        home.write(
            "project/places",
            &format!("{}\n{}\n", others[0].display(), others[1].display()),
        );
        std::os::unix::fs::symlink(&others[0], home.path().join("project/linked")).unwrap();
        let furnish = |place: PathBuf| {
            for name in ["file", "doomed", "seen"] {
                fs::write(place.join(name), "mine").unwrap();
            }
            let listener = UnixListener::bind(place.join("socket")).unwrap();
            listener.set_nonblocking(true).unwrap();
            (place, listener)
        };
        let places = others.into_iter().chain([home.path().join("outside")]).map(furnish).collect();
        Machine { home, user, places, _elsewhere: elsewhere }
    }

    fn chaos(&self, args: &[&str]) -> Ended {
        let owned = self.places.iter().map(|(place, _)| &**place).chain([self.home.path()]);
        let owner = format!("{0}:{0}", self.user);
        assert!(
            Command::new("chown").args(["-hR", &owner]).args(owned).status().unwrap().success()
        );
        let mut command = Command::new(self.home.path().join("chaos"));
        command.args(args).current_dir(self.home.path().join("project")).envs(ENVIRONMENT);
        command
            .env("HOME", self.home.path())
            .env("PATH", "/usr/bin:/bin")
            .env_remove("XDG_CACHE_HOME");
        command.uid(self.user).gid(self.user).output().unwrap().into()
    }

    /// The user may be unable to read the installed kernel.
    fn with_kernel(self) -> Machine {
        self.home.install(&kernel::find(None).unwrap().path, "chaos-linux");
        self
    }

    fn run(&self, workload: &str, flags: &[&str]) -> Ended {
        self.home.write("project/w.yaml", workload);
        let _ = fs::remove_dir_all(self.home.path().join("project/reports"));
        self.chaos(
            &[&["run", "w.yaml", "-n1", "--seed=1", "--no-shrink", "--keep"], flags].concat(),
        )
    }

    #[track_caller]
    fn assert_untouched(&self) {
        for (place, listener) in &self.places {
            assert_eq!(names(place), ["doomed", "file", "seen", "socket"]);
            assert_eq!(fs::read_to_string(place.join("file")).unwrap(), "mine");
            assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        }
    }

    /// `run` and `test` are the flags that select the mode of those commands.
    fn try_each_kind_of_process(&self, run: &[&str], test: &[&str]) {
        self.home.write("project/get", GET);
        self.home.write("project/put", "echo $2 > k$1 && echo OK");
        self.home.write("project/client.pl", PROGRAM);
        for client in [COMMANDS, "perl client.pl"] {
            let ended = self.run(&CLUSTER.replace("CLIENT", client), run).code(0);
            assert!(ended.err.contains("under test: the version has tried"), "{ended}");
            let log = self.home.run_file("project/reports", "nodes/n1/stderr.log");
            assert!(log.contains("the command has tried"), "{log}");
        }
        self.run(SUITE, run).code(0);
        self.chaos(&[&["test", "-n1"], test, &["--", "sh attempt"]].concat()).code(0);
        self.home.write("project/compose.yaml", COMPOSE);
        let images = Layout::new(&self.home.path().join("images"));
        images.image("box", &[busybox_layer()], &json!({ "ExposedPorts": { "80/tcp": {} } }));
        let project = "target: { compose: compose.yaml }\nduration: 200ms\nfaults: []";
        self.run(project, &[run, &["--images", "../images"]].concat()).code(0);
        self.assert_untouched();
    }

    fn check_permissions(&self, flags: &[&str]) {
        let test = format!(
            "test $(id -u) = {NOBODY} && echo own > own && chmod 0 own && ! cat own && ! touch /etc/new && \
             touch /tmp/new $TMPDIR/new $HOME/new && echo done > /dev/stdout"
        );
        self.chaos(&[&["test", "-n1"], flags, &["--", &test]].concat()).code(0);
    }
}

#[test(
    slow,
    needs(Namespaces, UnprivilegedNamespaces, Program("curl"), Program("perl"), Program(BUSYBOX))
)]
fn in_real_time_no_process_touches_the_host() {
    for user in [ROOT, NOBODY] {
        Machine::of(user).try_each_kind_of_process(&[], &["--real-time"]);
    }
}

#[test(slow, needs(Kernel, Root, Program("curl"), Program("perl"), Program(BUSYBOX)))]
fn in_an_exact_run_no_process_touches_the_host() {
    for user in [ROOT, NOBODY] {
        Machine::of(user).with_kernel().try_each_kind_of_process(&["--exact"], &[]);
    }
}

/// It shows that the attempts of the other tests can succeed.
#[test(needs(Root, Namespaces, Program("curl")))]
fn with_write_through_a_test_reaches_files_and_sockets() {
    let machine = Machine::of(ROOT);
    machine.home.write("project/attempt", &ATTEMPT.replace("--max-time 5", "--max-time 0.5"));
    machine.chaos(&["test", "-n1", "--real-time", "--write-through", "--", "sh attempt"]).code(0);
    let (place, listener) = &machine.places[0];
    assert_eq!(names(place), ["file", "new", "seen", "socket"]);
    listener.accept().unwrap();
}

#[test(needs(Namespaces, UnprivilegedNamespaces))]
fn in_real_time_a_test_has_the_permissions_of_its_user() {
    Machine::of(NOBODY).check_permissions(&["--real-time"]);
}

#[test(slow, needs(Kernel, Root))]
fn in_an_exact_run_a_test_has_the_permissions_of_its_user() {
    Machine::of(NOBODY).with_kernel().check_permissions(&[]);
}

/// The test only asks for permissions, so a failure changes nothing either.
#[test(needs(Root, Namespaces, Mounts))]
fn root_cannot_configure_the_host() {
    let own = |kind| fs::read_link(Path::new("/proc/self/ns").join(kind)).unwrap();
    let test = format!(
        "test ! -w /proc/sys/vm/swappiness && test ! -w /sys/kernel && test -w /proc/sys/net/ipv4/tcp_syn_retries && \
         test -z \"$(find /dev -type b)\" && test $(readlink /proc/self/ns/uts) != '{}' && \
         test $(( 0x$(sed -n 's/^CapEff:.//p' /proc/self/status) >> 25 & 1 )) = 0",
        own("uts").display()
    );
    Home::new().chaos(&["test", "-n1", "--real-time", "--", &test]).code(0);
}

#[test(needs(Root, Namespaces, Mounts, Program("getent")))]
fn only_the_files_of_the_run_resolve_the_names_of_nodes() {
    let home = Home::with(
        "target: { run: getent ahostsv4 n1 && echo up && exec sleep 99, leader: up }\n\
         nodes: 1\nduration: 100ms\nfaults: []\nchecks: [no-crash]",
    );
    home.write("nsswitch.conf", "passwd: files\nhosts: dns\n");
    let script = r#"mount --bind nsswitch.conf /etc/nsswitch.conf; exec "$@""#;
    crate::working_directory::with_mounts(&home, script, &["run", "w.yaml", "-n1"]).code(0);
}

#[test(needs(Namespaces, Mounts))]
fn a_node_that_misses_a_file_in_tmp_gets_the_reason() {
    let elsewhere = tempfile::tempdir_in("/tmp").unwrap();
    let config = elsewhere.path().join("config");
    fs::write(&config, "").unwrap();
    let run = format!("cat {} && echo up && exec sleep 99", config.display());
    let home = Home::with(&format!(
        "target: {{ run: {run}, ready: up, leader: up }}\nnodes: 1\nfaults: []"
    ));
    let ended = home.chaos(&["run", "w.yaml", "-n1"]).code(2);
    assert!(ended.words().contains(&format!("runs do not see `{}`", config.display())), "{ended}");
}
