//! A program with the real Rust SDK of Antithesis. Its `always` fails if it gets an argument.

use antithesis_sdk::prelude::*;
use serde_json::json;

fn main() {
    antithesis_init();
    let stock = 1 - std::env::args().count() as i64;
    println!("random {}", random::get_random());
    assert_always!(stock >= 0, "in stock", &json!({ "stock": stock }));
    assert_sometimes!(stock > 9, "plenty");
    if stock > 9 {
        assert_reachable!("a discount");
    }
}
