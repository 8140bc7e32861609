//! Finds the rules that the examples stand for, by writing marked values and reading them back.
//!
//! | the read selects | a second write | client API |
//! | --- | --- | --- |
//! | by a key that the write has too, or not at all | replaces the first | `kv` |
//! | the same | joins it in a list | `set` |
//! | by such a key | changes nothing | `submit`, with the value as the key |
//! | by an id in the write's response | | `submit` |

use super::super::candidate::{Api, Candidate, Check};
use super::curl::{Request, located};
use super::response::Response;
use super::session::{Server, Session};
use super::slots::{self, Kind, Slot, replaced};
use super::watch::{self, ONLY_STORED, Requests, Until};
use super::{Examples, choice};
use chaos::plan::http::{DetailedRule, Locator};

const KEY: &str = "${key}";
const VALUE: &str = "${value}";
const MOST_IDS: usize = 8;
/// The end of a body that is not JSON, such as the last segment of a URL.
const LAST_WORD: &str = r"([^/\s]+)/?\s*$";

/// Tries each choice of a write and a read. While the server may be starting, an error does not rule one out.
pub(super) async fn derive(
    session: &mut Session<impl Server>,
    examples: &Examples,
    may_be_starting: bool,
) -> Option<Candidate> {
    session.begin_round();
    for choice in choice::all(&examples.requests) {
        let ports = choice.write.port.zip(choice.read.port).filter(|(write, read)| write != read);
        let found = match session.begin(choice, may_be_starting).await {
            Some(written) => client(session, &written).await,
            None if may_be_starting && session.is_starting() => break,
            None => None,
        };
        if let Some(mut found) = found {
            found.evidence.extend(ports.map(|(write, read)| {
                format!(
                    "the example reads at port {read}, but chaos has moved that read to port {write}, where it writes. To test \
                     the replication, list both services in `service`, and add `consistency: eventual` if reads may lag"
                )
            }));
            return Some(found.and(&session.candidate()));
        }
    }
    None
}

/// Takes the path of the URL in the write's response as the read.
async fn by_url(session: &mut Session<impl Server>, written: &Response) -> Option<Candidate> {
    let mut read = Request {
        method: "GET".to_owned(),
        target: located(written.url()?).target,
        body: String::new(),
        ..session.examples.write.clone()
    };
    // A server's text must not name a variable.
    read.target = read.target.replace('$', "%24");
    read.headers.remove("content-type");
    let given = std::mem::replace(&mut session.examples.read, read);
    for write in writes(&session.examples.write, None) {
        if let Some(found) = by_id(session, &write).await {
            return Some(found);
        }
    }
    session.examples.read = given;
    None
}

/// The likeliest and strongest shapes come first.
async fn client(session: &mut Session<impl Server>, written: &Response) -> Option<Candidate> {
    let (write, read) = (session.examples.write.clone(), session.examples.read.clone());
    let (of_write, of_read) = (slots::of(&write), slots::of(&read));
    let pairs = of_read.iter().flat_map(|read| of_write.iter().map(move |write| (write, read)));
    let (same, different): (Vec<_>, Vec<_>) =
        pairs.partition(|(write, read)| write.text == read.text);
    if let Some(found) = keyed(session, &same).await {
        return Some(found);
    }
    for write in writes(&write, None) {
        if let Some(found) = by_id(session, &write).await {
            return Some(found);
        } else if let Some(found) = stored(session, &write, &read).await {
            return Some(found);
        }
    }
    if let Some(found) = by_id(session, &write).await {
        return Some(found);
    }
    if let Some(found) = by_url(session, written).await {
        return Some(found);
    }
    keyed(session, &different).await
}

/// The write with `${value}` in each place that may take it. A field that is validated keeps the example's text.
fn writes(write: &Request, key: Option<&Slot>) -> Vec<Request> {
    let mut free = slots::of(write);
    free.retain(|slot| Some(slot) != key && slot.kind != Kind::Name);
    let texts = || free.iter().filter(|slot| slot.kind <= Kind::Query);
    let longer = |slot: &Slot| match slot.text.split_once('@') {
        Some((user, domain)) => format!("{user}x{VALUE}@{domain}"),
        None if slot.text.contains("://") => format!("{}/{VALUE}", slot.text.trim_end_matches('/')),
        None => format!("{}x{VALUE}", slot.text),
    };
    let mut all: Vec<_> = free.iter().map(|slot| vec![(slot, VALUE.to_owned())]).collect();
    all.extend(texts().map(|slot| vec![(slot, longer(slot))]));
    all.sort_by_key(|changes| changes[0].0.kind);
    // Several fields may have to be unique.
    if texts().count() > 1 {
        all.push(texts().map(|slot| (slot, longer(slot))).collect());
    }
    for changes in &mut all {
        changes.extend(key.map(|slot| (slot, KEY.to_owned())));
    }
    all.into_iter().map(|changes| replaced(write, changes)).collect()
}

/// Tries pairs of slots, one of the write and one of the read, as the key.
async fn keyed(session: &mut Session<impl Server>, pairs: &[(&Slot, &Slot)]) -> Option<Candidate> {
    for (of_write, of_read) in pairs {
        let read = replaced(&session.examples.read, vec![(of_read, KEY.to_owned())]);
        for write in writes(&session.examples.write, Some(of_write)) {
            if let Some(found) = stored(session, &write, &read).await {
                return Some(found);
            }
        }
    }
    None
}

/// Writes a new value. Returns it with the response to the read, if that shows it.
async fn round_trip(
    session: &mut Session<impl Server>,
    write: &Request,
    read: &Request,
) -> Option<(String, Response)> {
    let value = session.mark("value", "");
    if !session.send(write).await.is_success() {
        return None;
    }
    let mut response = session.send(read).await;
    if !response.shows(&value) {
        session.server.settle().await;
        response = session.send(read).await;
    }
    response.shows(&value).then_some((value, response))
}

async fn stored(
    session: &mut Session<impl Server>,
    write: &Request,
    read: &Request,
) -> Option<Candidate> {
    let (key, has_key) = (session.mark("key", "k"), *read != session.examples.read);
    let (first, shown) = round_trip(session, write, read).await?;
    let second = round_trip(session, write, read).await;
    let unused = session.mark("key", "k");
    let absent = session.send(read).await;
    if has_key && absent.shows(second.as_ref().map_or(&first, |(value, _)| value)) {
        return None;
    }
    let written = session.rule(write);
    match second {
        Some((_, both))
            if both.shows(&first)
                && let Some(list) = both.list(&first, &key, session.rule(read)) =>
        {
            let mut found = Candidate::http(Api::Set, [("add", written), ("list", list)]);
            found.evidence.push(
                "the list must be complete: if it has pages, add `next` to its rule".to_owned(),
            );
            Some(found)
        }
        // A page that lists both, but not as JSON.
        Some((_, both)) if both.shows(&first) && !has_key => None,
        Some((value, last)) => {
            let locator = last.locator(&value, &key);
            let get =
                DetailedRule { value: locator.clone().map(Locator::Text), ..session.rule(read) };
            let mut found = Candidate::http(Api::Kv, [("get", get), ("put", written)]);
            if has_key && let Some(Check::Http { missing, .. }) = &mut found.check {
                *missing = absent.missing(&unused, locator.as_deref());
            }
            Some(found)
        }
        None if has_key => {
            let [write, read] = [write, read].map(|it| {
                let [target, body] = [&it.target, &it.body].map(|it| it.replace(KEY, "k${value}"));
                Request { target, body, ..it.clone() }
            });
            let requests = Requests { write: &write, read: &read, id: &|_| Some(String::new()) };
            let until = watch::until(session, &requests, &shown, &first).await;
            Some(submission(session.rule(&write), session.rule(&read), until))
        }
        None => None,
    }
}

/// Tries the fields of the write's response as an id. A write without `${value}` is confirmed if its object exists.
async fn by_id(session: &mut Session<impl Server>, write: &Request) -> Option<Candidate> {
    let is_marked = *write != session.examples.write;
    session.mark("value", "");
    let earlier = ids(&session.send(write).await);
    let value = session.mark("value", "");
    let created = Some(session.send(write).await).filter(Response::is_success)?;
    session.server.settle().await;
    for (locator, id) in ids(&created).into_iter().filter(|it| !earlier.contains(it)).take(MOST_IDS)
    {
        for slot in slots::of(&session.examples.read) {
            let read = replaced(&session.examples.read, vec![(&slot, "${id}".to_owned())]);
            let is_found = |it: &Response| {
                if is_marked {
                    it.shows(&value) || it.redirects_to(&value)
                } else {
                    it.is_success()
                }
            };
            session.set("id", &id);
            let shown = session.send(&read).await;
            session.mark("id", "");
            if !is_found(&shown) || is_found(&session.send(&read).await) {
                continue;
            }
            let mut confirm = session.rule(&read);
            let until = if shown.redirects_to(&value) {
                confirm.value = Some(Locator::Header { header: "Location".to_owned() });
                Until { condition: None, note: ONLY_STORED.to_owned() }
            } else {
                let id = &|created: &Response| {
                    Some(ids(created).into_iter().find(|(place, _)| *place == locator)?.1)
                };
                watch::until(session, &Requests { write, read: &read, id }, &shown, &value).await
            };
            let submit = DetailedRule { id: locator, ..session.rule(write) };
            return Some(submission(submit, confirm, until));
        }
    }
    None
}

fn submission(submit: DetailedRule, confirm: DetailedRule, until: Until) -> Candidate {
    let confirm = DetailedRule { until: until.condition, ..confirm };
    Candidate {
        evidence: vec![until.note],
        ..Candidate::http(Api::Submit, [("submit", submit), ("confirm", confirm)])
    }
}

/// What could be an id, each with the `id` of a rule that takes it. That of a URL is its last segment.
fn ids(response: &Response) -> Vec<(Option<String>, String)> {
    let mut ids =
        Vec::from_iter(response.fields().into_iter().map(|it| (Some(it.pointer), it.text)));
    if ids.is_empty() {
        let word = regex_lite::Regex::new(LAST_WORD).expect("it is valid").captures(&response.body);
        ids.extend(word.map(|it| (Some(LAST_WORD.to_owned()), it[1].to_owned())));
    }
    let located =
        response.location.as_ref().and_then(|it| it.trim_end_matches('/').rsplit('/').next());
    ids.extend(located.map(|id| (None, id.to_owned())));
    ids.retain(|(_, id)| {
        !id.is_empty() && id.chars().all(|c| c.is_ascii_graphic() && !"/?#\"".contains(c))
    });
    ids
}
