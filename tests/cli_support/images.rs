//! Container images for tests, written as an OCI layout.
//!
//! ```ignore
//! let app = Layer::new().executable("start", "#!/bin/sh\nexec httpd -f -p 80\n");
//! Layout::new(&path).image("web", &[busybox_layer(), app], &json!({ "Cmd": ["/start"] }));
//! ```

use chaos_cli::image::Digest;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tar::{EntryType, Header};

/// From the package `busybox-static`. Tests that use [`busybox_layer`] need `Program(BUSYBOX)`.
pub(crate) const BUSYBOX: &str = "/bin/busybox";
/// The uid and gid of the user `app` in [`busybox_layer`].
pub(crate) const APP: u32 = 999;

/// An uncompressed layer. Paths are relative, and missing parents are implied.
#[derive(Clone, Default)]
pub(crate) struct Layer {
    tar: Vec<u8>,
    owner: (u32, u32),
}

impl Layer {
    pub(crate) fn new() -> Layer {
        Layer::default()
    }

    /// Sets the owner of the entries that follow. At first it is root.
    pub(crate) fn owner(self, uid: u32, gid: u32) -> Layer {
        Layer { owner: (uid, gid), ..self }
    }

    pub(crate) fn directory(self, path: &str, mode: u32) -> Layer {
        self.entry(EntryType::Directory, path, mode, b"")
    }

    pub(crate) fn file(self, path: &str, mode: u32, content: impl AsRef<[u8]>) -> Layer {
        self.entry(EntryType::Regular, path, mode, content.as_ref())
    }

    pub(crate) fn executable(self, path: &str, content: impl AsRef<[u8]>) -> Layer {
        self.file(path, 0o755, content)
    }

    pub(crate) fn symlink(self, path: &str, target: &str) -> Layer {
        self.entry(EntryType::Symlink, path, 0o777, target.as_bytes())
    }

    pub(crate) fn hard_link(self, path: &str, target: &str) -> Layer {
        self.entry(EntryType::Link, path, 0o755, target.as_bytes())
    }

    fn entry(mut self, kind: EntryType, path: &str, mode: u32, mut content: &[u8]) -> Layer {
        let mut header = Header::new_ustar();
        header.set_entry_type(kind);
        header.set_path(path).expect("a short relative path");
        header.set_mode(mode);
        header.set_uid(self.owner.0.into());
        header.set_gid(self.owner.1.into());
        header.set_mtime(1_700_000_000);
        if matches!(kind, EntryType::Symlink | EntryType::Link) {
            header.set_link_name_literal(std::mem::take(&mut content)).expect("a short target");
        }
        header.set_size(content.len() as u64);
        header.set_cksum();
        self.tar.extend_from_slice(header.as_bytes());
        self.tar.extend_from_slice(content);
        self.tar.resize(self.tar.len().next_multiple_of(512), 0);
        self
    }
}

/// BusyBox with all its applets in `/bin`, the users `root` and `app`, and `/tmp`.
pub(crate) fn busybox_layer() -> Layer {
    let applets = Command::new(BUSYBOX).arg("--list").output().expect("busybox-static").stdout;
    let applets = String::from_utf8(applets).expect("names");
    let users = format!("root:x:0:0::/root:/bin/sh\napp:x:{APP}:{APP}::/home/app:/bin/sh\n");
    let base = Layer::new()
        .executable("bin/busybox", fs::read(BUSYBOX).expect("busybox-static"))
        .file("etc/passwd", 0o644, users)
        .file("etc/group", 0o644, format!("root:x:0:\napp:x:{APP}:\n"))
        .directory("root", 0o700)
        .directory("tmp", 0o1777);
    let applets = applets.lines().filter(|&applet| applet != "busybox");
    let linked = applets
        .fold(base, |layer, applet| layer.hard_link(&format!("bin/{applet}"), "bin/busybox"));
    linked.owner(APP, APP).directory("home/app", 0o755).owner(0, 0)
}

/// A directory for `--images`.
pub(crate) struct Layout {
    path: PathBuf,
    manifests: Vec<Value>,
}

impl Layout {
    pub(crate) fn new(path: &Path) -> Layout {
        fs::create_dir_all(path.join("blobs/sha256")).expect("room for a layout");
        fs::write(path.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).expect("room");
        Layout { path: path.to_owned(), manifests: Vec::new() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Adds an image. `config` has keys such as `Entrypoint`, `Cmd`, `Env`, `User` and `ExposedPorts`.
    pub(crate) fn image(mut self, name: &str, layers: &[Layer], config: &Value) -> Layout {
        let layer =
            |layer: &Layer| self.blob("layer.v1.tar", &[&layer.tar[..], &[0; 1024]].concat());
        let layers: Vec<Value> = layers.iter().map(layer).collect();
        let digests: Vec<&Value> = layers.iter().map(|layer| &layer["digest"]).collect();
        let config = json!({
            "os": "linux",
            "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
            "config": config,
            "rootfs": { "type": "layers", "diff_ids": digests },
        });
        let config = self.blob("config.v1+json", config.to_string().as_bytes());
        let manifest = json!({ "schemaVersion": 2, "config": config, "layers": layers });
        let mut manifest = self.blob("manifest.v1+json", manifest.to_string().as_bytes());
        manifest["annotations"] = json!({ "org.opencontainers.image.ref.name": name });
        self.manifests.push(manifest);
        let index = json!({ "schemaVersion": 2, "manifests": self.manifests });
        fs::write(self.path.join("index.json"), index.to_string()).expect("room for the index");
        self
    }

    fn blob(&self, kind: &str, bytes: &[u8]) -> Value {
        let digest = Digest::of(bytes);
        fs::write(self.path.join(format!("blobs/sha256/{digest}")), bytes)
            .expect("room for a blob");
        json!({
            "mediaType": format!("application/vnd.oci.image.{kind}"),
            "digest": format!("sha256:{digest}"),
            "size": bytes.len(),
        })
    }
}
