//! One bug can have several ids, because different checks notice it first. Reports list those as variants of one finding.
//!
//! Variants only change the presentation. Each keeps its id, so `accept` and `regressions.jsonl` treat them separately.

use super::findings::{Finding, State};
use std::cmp::Reverse;
use std::iter::once;

impl<'a> Finding<'a> {
    /// This finding, and then its variants.
    pub fn with_variants(&self) -> impl Iterator<Item = &Finding<'a>> {
        once(self).chain(&self.variants)
    }

    /// Whether this finding is known to cause the symptom of `other`, and `other` occurs only with faults that trigger this one.
    fn explains(&self, other: &Finding<'_>) -> bool {
        let symptom = other.id.symptom();
        let has_symptom = self.id.symptom() == symptom
            || self.id.differs_only_in_evidence(&other.id)
            || self.shrunk.is_some_and(|shrunk| shrunk.leads_to.contains(symptom));
        (self.state, other.state) == (State::New, State::New)
            && self.id.is_triggered_with(&other.id)
            && has_symptom
    }
}

/// Moves each variant into the finding that reports list first: new findings before others, then lost writes, then the most frequent.
pub(super) fn merged(mut separate: Vec<Finding<'_>>) -> Vec<Finding<'_>> {
    separate.sort_by_key(order);
    let mut findings: Vec<Finding<'_>> = Vec::new();
    for finding in separate {
        // Two bugs that need different faults must not be joined by a third id that explains both.
        let fits = |main: &&mut Finding<'_>| {
            main.with_variants().any(|member| member.explains(&finding) || finding.explains(member))
                && main.with_variants().all(|member| {
                    member.id.is_triggered_with(&finding.id)
                        || finding.id.is_triggered_with(&member.id)
                })
        };
        match findings.iter_mut().find(fits) {
            Some(main) => main.variants.push(finding),
            None => findings.push(finding),
        }
    }
    findings
}

pub(super) fn order<'a>(finding: &Finding<'a>) -> (State<'a>, bool, Reverse<u64>) {
    (finding.state, !finding.id.loses_write(), Reverse(finding.runs))
}

#[cfg(test)]
mod tests {
    use crate::record::{CampaignEnd, ShrunkRun};
    use crate::report::sample;
    use chaos::finding::Failure;

    /// A campaign with one run for each id. The counterexample of the first also has the symptom `shown`.
    fn campaign(ids: &[&str], shown: &str) -> CampaignEnd {
        let mut end = sample::campaign();
        let failed = end.findings()[0].example.clone();
        let failure = &failed.failures[0];
        sample::edit(&mut end, |runs| {
            runs.clear();
            for (seed, id) in (1..).zip(ids) {
                let mut run = failed.clone();
                run.failures = vec![Failure { id: id.parse().unwrap(), ..failure.clone() }];
                (run.seed, run.has_coarse_ids) = (seed, false);
                runs.push(run);
            }
        });
        let (suspected, leads_to) = (ids[0].parse().ok(), [shown.to_owned()].into());
        end.shrunk = vec![ShrunkRun { seed: 1, suspected, leads_to, ..end.shrunk.remove(0) }];
        end
    }

    #[test]
    fn a_variant_needs_the_faults_of_its_finding_and_evidence_of_its_symptom() {
        for (ids, shown, findings) in [
            ("promises/forgotten@restart promises/message-forgotten@restart", "", 1),
            ("promises/broken promises/message-forgotten@restart", "", 2),
            ("promises/forgotten@restart log-durability/a@restart", "log-durability/a", 1),
            ("promises/forgotten@restart log-durability/a@restart", "", 2),
            ("promises/forgotten@restart log-durability/a", "log-durability/a", 2),
            ("linearizable/lost-write linearizable/stale-read@network", "", 2),
            ("linearizable/lost-write@restart linearizable/lost-write@network", "", 2),
            ("recovery/a@restart recovery/a@network", "", 1),
            ("recovery/a@restart:x recovery/a@network:y", "", 2),
            ("recovery/a@restart:x recovery/a@restart:y recovery/a@network", "", 2),
        ] {
            let ids = Vec::from_iter(ids.split(' '));
            let end = campaign(&ids, shown);
            assert_eq!(end.findings().len(), findings, "{ids:?} {shown}");
            assert_eq!(end.separate_findings().len(), ids.len(), "{ids:?}");
        }
    }

    #[test]
    fn a_lost_write_is_never_the_variant_of_a_milder_failure() {
        let (milder, lost) = ("log-matching/logs-differ", "linearizable/lost-write@network");
        let end = campaign(&[milder, milder, lost], "linearizable/lost-write");
        let findings = end.findings();
        let ids = Vec::from_iter(findings[0].with_variants().map(|own| own.id.to_string()));
        assert_eq!(ids, [lost, milder]);
    }
}
