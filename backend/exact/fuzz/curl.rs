//! Whatever is pasted into `chaos init --curl` is refused, or gives requests with a path.

#![no_main]

#[allow(unused_imports, reason = "the target only parses commands")]
#[path = "../../../src/cli/init/examples/curl/mod.rs"]
mod curl;

libfuzzer_sys::fuzz_target!(|text: &str| {
    for request in curl::parse(&format!("curl {text}"), &Default::default()).into_iter().flatten() {
        assert!(request.target.starts_with('/'));
    }
});
