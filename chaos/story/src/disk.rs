//! Words what a step wrote to its disk, and what a restart found there.

use crate::rows::styled;
use crate::words::clipped;
use crate::{Line, Span, Style};
use chaos_check::explanation::words::{at, grouped};
use chaos_plan::facts::steps::{Io, Listing};

/// `[write log, fsync]`. `is_last` says that no later fsync of the step covers these writes.
pub(crate) fn writes(io: &[Io], prefix: &str, is_last: bool) -> Span {
    let word = |io: &Io| match io {
        Io::Write(file) => Some(format!("write {file}")),
        Io::Truncate(file) => Some(format!("truncate {file}")),
        Io::Fsync => Some("fsync".to_owned()),
        Io::Send => None,
    };
    let mut batches = Vec::from_iter(io.split_inclusive(|io| *io == Io::Fsync));
    batches.dedup();
    let mut words = Vec::from_iter(batches.concat().iter().filter_map(word));
    if words.is_empty() {
        return styled(Style::Disk, "");
    }
    let is_unsynced = is_last && ends_unsynced(io);
    if is_unsynced {
        words.push("no fsync".to_owned());
    }
    let style = if is_unsynced { Style::Unsynced } else { Style::Disk };
    styled(style, format!("[{prefix}{}]", clipped(&words.join(", "), 90)))
}

/// Whether no fsync follows the last write.
fn ends_unsynced(io: &[Io]) -> bool {
    io.iter().rfind(|io| **io != Io::Send).is_some_and(|last| *last != Io::Fsync)
}

/// The files at a restart, what is missing of them, and what the node read.
pub(crate) fn found(listing: &Listing) -> Vec<Line> {
    let file =
        |(name, size): &(String, u64)| format!("{} ({} B)", clipped(name, 50), grouped(*size));
    let files = match listing.count {
        0 => "no files".to_owned(),
        count => list(listing.files.iter().map(file), count),
    };
    let mut spans = vec![styled(Style::Detail, format!("on its disk: {files}"))];
    if !listing.damaged.is_empty() {
        let text = format!("the crash lost writes to {}", names(&listing.damaged));
        spans.push(styled(Style::Notice, text));
    }
    spans.extend(removed(listing, "now"));
    if !listing.read.is_empty() {
        spans.push(styled(Style::Detail, format!("recovery reads {}", names(&listing.read))));
    }
    spans.into_iter().map(|span| vec![span]).collect()
}

/// `existed at 1.200 s, but gone now: wal`
pub(crate) fn removed(listing: &Listing, when: &str) -> Option<Span> {
    let (since, files) = (at(listing.since), names(&listing.removed));
    let text = format!("existed at {since}, but gone {when}: {files}");
    (!listing.removed.is_empty()).then(|| styled(Style::Notice, text))
}

fn names(files: &[String]) -> String {
    list(files.iter().take(Listing::MAX_FILES).map(|name| clipped(name, 50)), files.len())
}

/// The first of `count` items.
fn list(items: impl Iterator<Item = String>, count: usize) -> String {
    let items = Vec::from_iter(items);
    match count.saturating_sub(items.len()) {
        0 => items.join(", "),
        more => format!("{} and {} more", items.join(", "), grouped(more as u64)),
    }
}

#[cfg(test)]
mod tests {
    use super::writes;
    use crate::Style;
    use chaos_plan::facts::steps::Io;

    #[test]
    fn a_write_without_an_fsync_does_not_look_durable() {
        let write = || Io::Write("vote".to_owned());
        let synced = writes(&[write(), Io::Fsync, Io::Send], "", true);
        assert_eq!((synced.style, &*synced.text), (Style::Disk, "[write vote, fsync]"));
        let unsynced = writes(&[Io::Fsync, write(), Io::Send], "", true);
        assert_eq!(unsynced.style, Style::Unsynced);
        assert_eq!(unsynced.text, "[fsync, write vote, no fsync]");
    }
}
