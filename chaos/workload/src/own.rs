//! Finds the [user's own operations](chaos_plan::plan::own) in a workload file.

use super::file::File;
use chaos_node::APIS;
use chaos_notation::{Diagnostic, Document, Spanned, did_you_mean};
use chaos_plan::plan::own::{NO_API, OwnOperations, is_reserved};

/// Collects the names in `operations` that no client API defines. The loader later rejects any other unknown name.
pub(super) fn read(document: Document<'_>, file: &File) -> Result<OwnOperations, Diagnostic> {
    let mut own = OwnOperations::default();
    let Some(Spanned { value: target, place }) = &file.target else { return Ok(own) };
    let Some(api) = target.open_api() else { return Ok(own) };
    let mut named = Vec::new();
    let of_variants = file.variants.iter().flat_map(|variant| &variant.operations);
    for Spanned { value: mixes, place } in file.operations.iter().chain(of_variants) {
        named.extend(mixes.0.iter().flat_map(|mix| mix.keys()).map(|f| (f, *place)));
    }
    if api == NO_API.name {
        let Some(operations) = &file.operations else {
            let message = "`api: none` needs `operations`, and `read` with the one that shows that the cluster serves";
            return Err(document.mistake(*place, message.to_owned()));
        };
        let stated = file.read.as_ref().map(|read| (&read.value, read.place));
        let Some(read) = stated.or_else(|| named.iter().copied().find(|(name, _)| *name == "read"))
        else {
            let message = "beside `operations`, add `read: NAME` with the one that shows that the cluster serves";
            return Err(document.mistake(operations.place, message.to_owned()));
        };
        named.push(read);
        own.read = Some(read.0.clone());
    }
    let profile = APIS.iter().find(|known| known.name == api).map_or(&NO_API, |known| known);
    let known = Vec::from_iter(profile.operations.iter().map(|operation| operation.f));
    let is_word =
        |f: &str| !f.is_empty() && f.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    for (f, place) in named {
        let is_plain_read = f == "read" && own.read.as_ref() == Some(f);
        if is_reserved(f) && !is_plain_read {
            if api == NO_API.name {
                let message =
                    format!("`{f}` is an operation of a built-in API: give yours another name");
                return Err(document.mistake(place, message));
            }
        } else if let Some(guess) = did_you_mean(&f.to_lowercase(), known.iter().copied()) {
            let help = format!("{guess} An operation of your own needs a name that differs more");
            return Err(document.unknown(place, "operation", f, &known).with_help(Some(help)));
        } else if is_word(f) {
            own.names.insert(f.clone());
        } else {
            let message = format!(
                "expected letters, digits, `-`, `_` and `.` in the name of an operation, found `{f}`"
            );
            return Err(document.mistake(place, message));
        }
    }
    Ok(own)
}
