//! The `#[test]` attribute of the test programs that use `tests/harness`.
//!
//! Without libtest, the compiler silently drops functions with the built-in `#[test]`. Importing this
//! crate with `#[macro_use]` shadows that attribute in every module, so no test can be left out.

use proc_macro::{TokenStream, TokenTree};

/// Registers a test: `#[test]`, `#[test(slow)]`, or `#[test(slow, needs(Namespaces, Program("redis-server")))]`.
#[proc_macro_attribute]
pub fn test(arguments: TokenStream, mut function: TokenStream) -> TokenStream {
    let code = registration(arguments, function.clone())
        .unwrap_or_else(|error| format!("compile_error!({error:?});"));
    function.extend(code.parse::<TokenStream>().expect("the generated code has valid tokens"));
    function
}

fn registration(arguments: TokenStream, function: TokenStream) -> Result<String, &'static str> {
    let mut arguments: Vec<_> = arguments.into_iter().filter(|it| it.to_string() != ",").collect();
    let is_slow = arguments.extract_if(.., |it| it.to_string() == "slow").count() > 0;
    let tier = if is_slow { "Slow" } else { "Quick" };
    let needs = match &arguments[..] {
        [] => TokenStream::new(),
        [word, TokenTree::Group(needs)] if word.to_string() == "needs" => needs.stream(),
        _ => return Err("expected `slow`, `needs(...)`, or both"),
    };
    let tokens: Vec<String> = function.into_iter().map(|token| token.to_string()).collect();
    if tokens.iter().any(|token| token.starts_with("[ignore") || token.starts_with("[should_panic"))
    {
        return Err("this harness supports neither `#[ignore]` nor `#[should_panic]`");
    }
    let mut after_fn = tokens.iter().skip_while(|token| *token != "fn").skip(1);
    let name = after_fn.next().ok_or("`#[test]` belongs on a function")?;
    Ok(format!(
        "::inventory::submit! {{
            crate::harness::Test {{
                path: concat!(module_path!(), \"::{name}\"),
                tier: crate::harness::Tier::{tier},
                needs: {{ use crate::harness::Need::*; &[{needs}] }},
                run: {name},
            }}
        }}"
    ))
}
