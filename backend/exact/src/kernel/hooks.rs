//! Puts our hooks into Linux's own files. They are hunks of a diff without line numbers, and each says where it
//! belongs by lines that occur only once in the file.

use std::fs;
use std::io;
use std::path::Path;

/// Why a hook cannot be put in.
#[derive(Debug, thiserror::Error)]
pub enum HookError {
    /// Linux has no such file, or it cannot be changed.
    #[error("{file}")]
    File {
        /// Its path in the tree.
        file: String,
        /// The reason.
        #[source]
        error: io::Error,
    },
    /// The lines are not there, or more than once.
    #[error(
        "{file} has these lines {times} times instead of once, so this Linux does not fit:\n{lines}"
    )]
    Anchor {
        /// The file's path in the tree.
        file: String,
        /// How often they occur.
        times: usize,
        /// The lines.
        lines: String,
    },
}

/// Changes the files of a Linux tree as the diff says.
pub fn put(diff: &str, tree: &Path) -> Result<(), HookError> {
    for part in diff.split("\n+++ ").skip(1) {
        let (name, hunks) = part.split_once('\n').unwrap_or((part, ""));
        let failed = |error| HookError::File { file: name.to_owned(), error };
        let path = tree.join(name);
        let mut text = fs::read_to_string(&path).map_err(failed)?;
        for hunk in hunks.split("@@\n").skip(1) {
            text = edit(&text, hunk).map_err(|(times, lines)| HookError::Anchor {
                file: name.to_owned(),
                times,
                lines,
            })?;
        }
        fs::write(&path, text).map_err(failed)?;
    }
    Ok(())
}

/// Returns the text with the hunk in it, or the lines that it looked for and how often they occur.
fn edit(text: &str, hunk: &str) -> Result<String, (usize, String)> {
    let side = |sign| hunk.lines().filter_map(|line| line.strip_prefix([' ', sign])).collect();
    let (before, after): (Vec<_>, Vec<_>) = (side('-'), side('+'));
    let lines: Vec<_> = text.lines().collect();
    let at = |&place: &usize| lines[place..].starts_with(&before);
    let places: Vec<_> = (0..lines.len()).filter(at).collect();
    let [place] = places[..] else { return Err((places.len(), before.join("\n"))) };
    let rest = &lines[place + before.len()..];
    Ok([&lines[..place], &after, rest].concat().join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIFF: &str = "\
A licence.

+++ arch/trap.c
@@
 void trap(void)
 {
+\tours();
-\told();
@@
 #include <b.h>
+#include <ours.h>
";

    fn tree(text: &str) -> tempfile::TempDir {
        let tree = tempfile::tempdir().unwrap();
        fs::create_dir(tree.path().join("arch")).unwrap();
        fs::write(tree.path().join("arch/trap.c"), text).unwrap();
        tree
    }

    #[test]
    fn hooks_are_put_at_their_lines() {
        let tree = tree("#include <b.h>\n\nvoid trap(void)\n{\n\told();\n\tnew();\n}\n");
        put(DIFF, tree.path()).unwrap();
        assert_eq!(
            fs::read_to_string(tree.path().join("arch/trap.c")).unwrap(),
            "#include <b.h>\n#include <ours.h>\n\nvoid trap(void)\n{\n\tours();\n\tnew();\n}\n"
        );
    }

    #[test]
    fn lines_that_are_not_there_are_named() {
        let missing = tree("#include <b.h>\n\nvoid trap(int)\n{\n\told();\n}\n");
        let error = put(DIFF, missing.path()).unwrap_err().to_string();
        assert!(error.contains("arch/trap.c has these lines 0 times"), "{error}");
        assert!(error.contains("void trap(void)\n{\n\told();"), "{error}");

        let twice = tree("void trap(void)\n{\n\told();\n}\n#include <b.h>\n#include <b.h>\n");
        let error = put(DIFF, twice.path()).unwrap_err().to_string();
        assert!(error.contains("2 times"), "{error}");
    }

    #[test]
    fn a_missing_file_is_named() {
        let empty = tempfile::tempdir().unwrap();
        let error = put(DIFF, empty.path()).unwrap_err();
        assert_eq!(error.to_string(), "arch/trap.c");
    }
}
