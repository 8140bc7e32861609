//! The image cache against the kernel, other programs, and an ordinary user's ids.

use crate::cli_support::images::{APP, BUSYBOX, Layer, Layout, busybox_layer};
use crate::cli_support::{Ended, Home, names, program};
use chaos_cli::image::{Digest, Request, Store};
use chaos_cli::process::Ids;
use serde_json::json;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

/// An image in the cache of `XDG_CACHE_HOME=cache`.
fn convert(home: &Home, layers: &[Layer]) -> (Store, Digest) {
    let layout = Layout::new(&home.path().join("layout")).image("app:1", layers, &json!({}));
    let store = Store::at(home.path().join("cache/chaos/images"));
    let search = vec![layout.path().to_owned()];
    let request = Request { name: "app:1".to_owned(), search, ..Request::default() };
    let tree = store.image(&request, &|_| {}).unwrap().tree;
    (store, tree)
}

fn shell(home: &Home, script: &str) -> Ended {
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-ec", script]).current_dir(home.path());
    command.env("XDG_CACHE_HOME", home.path().join("cache")).env("NO_COLOR", "1");
    Ended::from(command.output().unwrap()).code(0)
}

#[test(needs(Root, Mounts, Program(BUSYBOX), Program("unsquashfs")))]
fn unsquashfs_and_chaos_extract_the_same_files() {
    let home = Home::new();
    let many = (0..700)
        .fold(Layer::new(), |layer, n| layer.file(&format!("many/{n}"), 0o600, n.to_string()));
    let odd = many.owner(APP, 70_000).file("setuid", 0o6755, "").symlink("link", "bin/sh");
    let (store, tree) = convert(&home, &[busybox_layer(), odd]);
    let (file, ours) = (store.squashfs(&tree).unwrap(), store.directory(&tree, Ids::All).unwrap());
    let setuid = ours.join("setuid").metadata().unwrap();
    assert_eq!((setuid.mode() & 0o7777, setuid.uid(), setuid.gid()), (0o6755, APP, 70_000));
    let script = format!(
        "unsquashfs -quiet -no-progress -dest theirs '{0}'
        list() {{ find \"$1\" -printf '%P %M %U %G %T@ %l' ! -type d -printf ' %n %s' , -printf '\\n' | sort; }}
        list theirs >a; list '{1}' >b; diff a b; diff -r theirs '{1}'
        chroot '{1}' /bin/id app",
        file.display(),
        ours.display()
    );
    let ended = shell(&home, &script);
    assert!(ended.out.starts_with("uid=999(app) gid=999(app)"), "{ended}");
}

#[test]
fn the_cache_lists_and_prunes_images() {
    let home = Home::new();
    let (_, tree) = convert(&home, &[Layer::new().file("a", 0o644, "1")]);
    let cache = |args: &[&str], limit: &str| {
        let mut command = home.command(args);
        command.env("XDG_CACHE_HOME", home.path().join("cache")).env("CHAOS_IMAGE_CACHE_MB", limit);
        Ended::from(command.output().unwrap())
    };
    let listed = cache(&["cache", "--prune", "0"], "7").code(0);
    assert!(
        listed.out.lines().any(|it| it.starts_with(tree.short()) && it.ends_with("app:1")),
        "{listed}"
    );
    assert!(listed.out.contains("images: 1 image, 1 MB, of at most 7 MB"), "{listed}");
    let pruned = cache(&["cache", "--prune-images", "0"], "").code(0);
    assert!(
        pruned.out.starts_with("deleted 1 image") && pruned.out.contains(": 0 images"),
        "{pruned}"
    );
    assert!(cache(&["cache"], "much").code(64).err.contains("found `much`"));
}

/// The grants are in a private mount namespace, so the machine's files stay as they are.
#[test(needs(Mounts, UnprivilegedNamespaces, Program("newuidmap")))]
fn an_ordinary_user_deletes_the_files_of_subordinate_ids() {
    let home = Home::new();
    let (store, tree) = convert(&home, &[Layer::new().file("private/a", 0o600, "1")]);
    let private = store.directory(&tree, Ids::All).unwrap().join("private");
    assert!(Command::new("cp").arg(program()).arg(home.path()).status().unwrap().success());
    let script = format!(
        "chown -R 65534:65534 .; chown -R 500998:500998 '{}'
        : >granted; mount --bind granted /etc/subuid; mount --bind granted /etc/subgid
        chaos() {{ setpriv --reuid=65534 --regid=65534 --clear-groups ./chaos \"$@\"; }}
        chaos doctor | grep 'users in containers'
        echo nobody:500000:65536 >granted
        chaos doctor | grep 'users in containers'
        chaos cache --prune-images 0",
        private.display()
    );
    let ended = shell(&home, &script);
    let lines: Vec<&str> = ended.out.lines().collect();
    assert!(lines[0].ends_with("`/etc/subuid` grants `nobody` fewer than 65535 ids"), "{ended}");
    assert!(lines[1].starts_with("ok") && lines[1].ends_with("subordinate ids"), "{ended}");
    assert!(lines[2].starts_with("deleted 1 image"), "{ended}");
    assert!(["trees", "partial"].iter().all(|it| names(&store.path().join(it)).is_empty()));
}
