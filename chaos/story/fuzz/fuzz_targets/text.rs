//! No packet and no log line makes a story panic, or brings a control character into a row.

#![no_main]
#![allow(dead_code, reason = "the modules are private to their crate, which uses the rest of them")]

#[path = "../../src/payload.rs"]
mod payload;
#[path = "../../src/words.rs"]
mod words;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let mut used = payload::UsedFields::default();
    used.add(text);
    payload::binary_shape(text);
    assert!(payload::message_kind(text).is_none_or(|kind| text.contains(kind)));
    for short in [used.shorten(text), payload::without_time(text)] {
        let short = payload::with_short_ids(&short);
        words::Words::of(&short, Some("chunk"));
        assert!(!words::clipped(&short, 100).contains(char::is_control));
    }
});
