//! Programs that were written for earlier versions. They still compile and say the same, so never change
//! them.

/// The first example of the crate at d8fd55d.
#[test]
fn a_history_is_checked_by_a_model() -> Result<(), Box<dyn std::error::Error>> {
    use chaos_checker::{Budget, Verdict, check, model::KeyValue, read_jsonl};

    let log = r#"
{"index":0,"time":1000000,"process":0,"type":"invoke","f":"put","key":"x","value":9}
{"index":1,"time":2000000,"process":0,"type":"ok","f":"put","key":"x","value":9}
{"index":2,"time":3000000,"process":4,"type":"invoke","f":"get","key":"x"}
{"index":3,"time":4000000,"process":4,"type":"ok","f":"get","key":"x","value":7}
"#;
    let history = read_jsonl(log.as_bytes())?;
    let Verdict::Invalid(violation) = check(&KeyValue::default(), &history, &Budget::default())?
    else {
        panic!("nobody ever wrote 7")
    };
    assert_eq!(
        violation.sentence,
        "get x by client 4 returned 7 at 0.004 s although only 9 was possible"
    );
    Ok(())
}

/// The first example of the crate at cf0f6e1.
#[test]
fn a_recording_of_threads_is_checked_by_a_kind() {
    use chaos_checker::{Kind, Recorder, assert_linearizable};

    let log = Recorder::new();
    let queue = std::sync::Mutex::new(std::collections::VecDeque::new());
    std::thread::scope(|scope| {
        for client in 0..4 {
            let (log, queue) = (&log, &queue);
            scope.spawn(move || {
                log.call(client, ("enqueue", client as i64), || {
                    queue.lock().unwrap().push_back(client as i64);
                });
                log.call(client, ("dequeue", ()), || queue.lock().unwrap().pop_front());
            });
        }
    });
    assert_linearizable(&Kind::Queue, &log);
}

/// The example of `Renames` at d423be8d.
#[test]
fn a_history_is_read_with_the_users_names() -> Result<(), Box<dyn std::error::Error>> {
    use chaos_checker::history::{Renames, read_renamed};

    let mut renames = Renames::standard();
    renames.add("increment=add")?;
    renames.add("by=value")?;
    let text = r#"{"op":"increment","by":2,"call":10,"return":20}"#;
    let (_, history) = read_renamed(text.as_bytes(), &renames)?;
    assert_eq!(history.operations()[0].to_string(), "add 2");
    Ok(())
}
