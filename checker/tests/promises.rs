//! The programs of the last release's README. They must keep working unchanged until the next release.

#[test]
fn a_recording_of_threads_is_checked_by_a_kind() {
    use chaos_checker::{Kind, Recorder, assert_linearizable};
    use std::{collections::VecDeque, sync::Mutex, thread};

    let (log, queue) = (Recorder::new(), Mutex::new(VecDeque::new()));
    thread::scope(|scope| {
        for client in 0..4 {
            let (log, queue) = (&log, &queue);
            scope.spawn(move || {
                log.call(client, ("enqueue", 7), || queue.lock().unwrap().push_back(7));
                log.call(client, ("dequeue", ()), || queue.lock().unwrap().pop_front());
            });
        }
    });
    assert_linearizable(&Kind::Queue, &log);
}

#[test]
fn a_model_of_the_users_own_needs_only_init_and_step() {
    use chaos_checker::Model;

    #[derive(Clone, PartialEq, Eq, Hash, Debug)]
    enum Op {
        Add(i64),
        Get,
    }

    struct Counter;

    impl Model for Counter {
        type State = i64;
        type Op = Op;
        type Ret = i64;

        fn init(&self) -> i64 {
            0
        }

        fn step(&self, count: &mut i64, op: &Op) -> i64 {
            if let Op::Add(more) = op {
                *count += more;
            }
            *count
        }
    }

    let mut count = Counter.init();
    assert_eq!([Op::Add(2), Op::Get].map(|op| Counter.step(&mut count, &op)), [2, 2]);
}
