//! `chaos export`: a saved run in the formats of other tools. Each format has a file in `export/`.

mod jepsen;
mod lcov;
mod pcapng;
mod perfetto;
mod porcupine;
mod shiviz;

use super::args::ExportArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::logs::check_run;
use super::say::complain;
use anyhow::Context;
use clap::ValueEnum;
use clap::builder::PossibleValue;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

/// A format of another tool.
#[derive(Clone, Copy, Debug)]
pub(super) struct Format {
    name: &'static str,
    about: &'static str,
    /// Writes the run in this folder. Returns what the user should know about the result. An
    /// [`io::Error`] means that the output failed, any other error that the run cannot be exported.
    write: fn(&Path, &mut dyn Write) -> anyhow::Result<Option<String>>,
}

const FORMATS: [Format; 6] = [
    perfetto::PERFETTO,
    jepsen::JEPSEN,
    porcupine::PORCUPINE,
    shiviz::SHIVIZ,
    pcapng::PCAPNG,
    lcov::LCOV,
];

impl ValueEnum for Format {
    fn value_variants<'a>() -> &'a [Format] {
        &FORMATS
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.name).help(self.about))
    }
}

pub(super) fn export(args: &ExportArgs) -> Result<ExitCode, Failure> {
    if args.format.name != lcov::LCOV.name {
        check_run(&args.run).usage()?;
    }
    let file = args.output.as_deref();
    let sink: Box<dyn Write> = match file {
        Some(path) => Box::new(LateFile { path, file: None }),
        None => Box::new(io::stdout()),
    };
    let mut out = BufWriter::new(sink);
    let written = (args.format.write)(&args.run, &mut out).and_then(|note| {
        out.flush()?;
        Ok(note)
    });
    match written.map_err(anyhow::Error::downcast::<io::Error>) {
        Ok(note) => note.iter().for_each(|note| complain(&format!("note: {note}"))),
        // `head` closes the pipe when it has enough.
        Err(Ok(error)) if error.kind() == io::ErrorKind::BrokenPipe => {}
        Err(Ok(error)) => {
            let place = file.map_or("standard output".into(), Path::to_string_lossy);
            return Err(error).with_context(|| place.into_owned()).unavailable();
        }
        Err(Err(error)) => return Err(error).usage(),
    }
    Ok(ExitCode::Valid)
}

/// A file that the first write creates. So a run that lacks what the format needs does not cost the user
/// an older file.
struct LateFile<'a> {
    path: &'a Path,
    file: Option<File>,
}

impl LateFile<'_> {
    fn file(&mut self) -> io::Result<&mut File> {
        let file = match self.file.take() {
            Some(file) => file,
            None => File::create(self.path)?,
        };
        Ok(self.file.insert(file))
    }
}

impl Write for LateFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file()?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file()?.flush()
    }
}

/// Whether the operation returned that it did not happen. Other tools call that a failure.
fn differed(end: &chaos_checker::Event) -> bool {
    end.f == "cas" && end.value == chaos_checker::Value::Bool(false)
}
