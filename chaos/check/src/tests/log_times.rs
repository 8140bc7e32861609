//! The lines of logs in the story of a run.

use crate::explanation::columns::{self, Look};
use crate::testing;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts;
use chaos_plan::facts::log_times::*;

#[test]
fn lines_stand_at_their_times_although_a_secret_had_several() {
    let (mut sample, mut times) = (testing::stale_read(), LogTimes::default());
    sample.execution.nodes[1].stderr = "first\nKEY\nDATA\n\n\x1b[31mlast\x1b[0m".to_owned();
    for (second, count) in [(0, 7), (1, 1), (2, 3), (3, 1)] {
        times.push(Nanos::from_secs(second), count);
    }
    times.add_to(&mut sample.execution, NodeId(2));
    facts::hide_secrets(&mut sample.execution, &sample.plan, &["KEY\nDATA".to_owned()]);
    let look = Look { topics: vec![OUTPUT.to_owned()], ..Look::default() };
    let story = columns::lines(&sample.run(), &look);
    for (time, text) in [("1.000000", "first"), ("2.000000", "***"), ("3.000000", "last")] {
        let line = story.iter().find(|line| line.starts_with(time)).unwrap();
        assert!(String::from_iter(line.chars().skip(30)).starts_with(text), "{line}");
    }
    assert!(!has_times(&sample.execution, NodeId(1)));
}
