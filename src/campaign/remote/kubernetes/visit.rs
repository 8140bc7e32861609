//! One visit to a pod: gives it its shard, or takes its new results.
//!
//! A pod continues the journal that it was given. So the local journal is a prefix of only one pod's, its *owner*, and no
//! result is taken from another one. `shards/N.pod` names the owner, and `shards/N.sent` does so too if
//! it runs the chaos that was sent. Visits for the same shard must not overlap.

use crate::campaign::remote::expiry::{DEADLINE, Expiry};
use crate::campaign::remote::folder;
use crate::campaign::remote::inputs::{CHAOS, INPUTS, Shipment, hash};
use crate::campaign::remote::parcel::{Parcel, unpack};
use crate::campaign::remote::pod::{Errand, FINISHED, Hello};
use crate::report::whole_lines;
use chaos_os::sync::lock;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, Seek};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;
use tempfile::{NamedTempFile, tempfile};

/// Runs an errand in a pod, from its standard input to its standard output.
pub(in crate::campaign::remote) type Exec<'a> =
    &'a dyn Fn(Executable, &Errand, File) -> io::Result<File>;

/// Which chaos in a pod runs an errand. Only the one that runs the shard knows all of its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::campaign::remote) enum Executable {
    OfImage,
    Sent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::campaign::remote) enum Progress {
    Working,
    /// Its shard has ended, and all results are here.
    Finished,
    /// It has a shard, but is not its owner.
    Superseded,
}

pub(in crate::campaign::remote) struct Visitor {
    campaign: PathBuf,
    budget: Option<Duration>,
    /// Packed once, so that a late pod gets the same files as the first.
    files: NamedTempFile,
    build: BTreeMap<String, Program>,
}

struct Program {
    hash: u64,
    /// It stays open, because a new build may take its path.
    file: File,
    /// From the first pod on that needs it.
    parcel: Mutex<Option<NamedTempFile>>,
}

impl Visitor {
    pub(in crate::campaign::remote) fn new(
        campaign: PathBuf,
        budget: Option<Duration>,
        shipment: Shipment,
    ) -> io::Result<Visitor> {
        let (files, mut build) = (NamedTempFile::new()?, BTreeMap::new());
        let mut parcel = Parcel::new(&files);
        for (name, path) in &shipment.files {
            parcel.copy_if_present(name, path)?;
        }
        parcel.close()?;
        for (name, path) in shipment.build {
            build.insert(
                name,
                Program { hash: hash(&path)?, file: File::open(path)?, parcel: Mutex::default() },
            );
        }
        Ok(Visitor { campaign, budget, files, build })
    }

    pub(in crate::campaign::remote) fn visit(
        &self,
        shard: u64,
        pod: &str,
        exec: Exec<'_>,
    ) -> io::Result<Progress> {
        let place = self.campaign.join(folder(shard));
        fs::create_dir_all(&place)?;
        let (known, owner) = (whole_lines(&place.join("runs.jsonl"))?, place.with_extension("pod"));
        let sent = place.with_extension("sent");
        let names_pod = |file: &Path| fs::read_to_string(file).is_ok_and(|name| name == pod);
        let executable = || if names_pod(&sent) { Executable::Sent } else { Executable::OfImage };
        if names_pod(&owner) {
            let _ = fs::remove_file(place.join(FINISHED));
            let parcel = exec(executable(), &Errand::Take { known }, tempfile()?)?;
            unpack(parcel, &place, Some("runs.jsonl"))?;
            let is_finished = fs::remove_file(place.join(FINISHED)).is_ok();
            return Ok(if is_finished { Progress::Finished } else { Progress::Working });
        }
        let greet = |executable| exec(executable, &Errand::Hello, tempfile()?);
        let hello: Hello = serde_json::from_reader(BufReader::new(greet(Executable::OfImage)?))?;
        if hello.has_shard {
            return Ok(Progress::Superseded);
        }
        for (name, program) in &self.build {
            if hello.build.get(name) != Some(&program.hash) {
                exec(executable(), &Errand::Put, program.packed(name)?)?;
                // It may not start in this image. One failure could also be the cluster's.
                if name == CHAOS && (0..2).any(|_| greet(Executable::Sent).is_ok()) {
                    fs::write(&sent, pod)?;
                }
            }
        }
        exec(executable(), &Errand::Put, self.files.reopen()?)?;
        exec(executable(), &Errand::Give { shard }, self.state(shard)?)?;
        fs::write(owner, pod).map(|()| Progress::Working)
    }

    /// The campaign, and what a shard has done so far.
    fn state(&self, shard: u64) -> io::Result<File> {
        if let Some(budget) = self.budget {
            Expiry::deadline(&self.campaign).set_once(budget)?;
        }
        let mut file = tempfile()?;
        let mut parcel = Parcel::new(&file);
        let own = ["campaign.json", "runs.jsonl"].map(|name| folder(shard).join(name));
        for name in ["campaign.json", INPUTS, DEADLINE].map(PathBuf::from).iter().chain(&own) {
            parcel.copy_if_present(name, &self.campaign.join(name))?;
        }
        parcel.close()?;
        file.rewind().map(|()| file)
    }
}

impl Program {
    fn packed(&self, name: &str) -> io::Result<File> {
        let mut packed = lock(&self.parcel);
        if let Some(file) = &*packed {
            return file.reopen();
        }
        let file = NamedTempFile::new()?;
        let mut parcel = Parcel::new(&file);
        parcel.copy(Path::new(name), &self.file)?;
        parcel.close()?;
        packed.insert(file).reopen()
    }
}
