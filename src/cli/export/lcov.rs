//! The coverage of a campaign, for genhtml, Codecov and editors.

use super::Format;
use anyhow::{anyhow, bail};
use chaos_backend_coverage::Coverage;

pub(super) const LCOV: Format = Format {
    name: "lcov",
    about: "The lines that a campaign with --coverage has executed, for genhtml, Codecov and editors",
    write: |campaign, out| {
        // An `io::Error` would blame the output.
        let coverage = Coverage::read(campaign).map_err(|error| anyhow!("{error}"))?;
        let Some(coverage) = coverage.filter(|coverage| !coverage.files.is_empty()) else {
            bail!(
                "`{}` has no coverage: name the folder of a campaign that has recorded lines with `--coverage`",
                campaign.display()
            );
        };
        coverage.write_lcov(out)?;
        Ok(None)
    },
};
