//! Reads that follow the pages of a list.
//!
//! Pages are no snapshot: a write between two of them may show in part. So a list of several pages is read until
//! two passes are equal, as in a double collect (Afek et al., *Atomic Snapshots of Shared Memory*, 1993).

use super::client::RuleClient;
use super::redirect;
use super::response::Response;
use chaos::plan::lookup::{NEXT, rule};
use chaos_node::{Op, Reply, Value};
use chaos_os::sync::lock;
use std::io;

const MOST_PAGES: usize = 10_000;
const MOST_PASSES: usize = 3;
/// A page may be empty although more follow (google.aip.dev/158). After so many in a row, the server is taken to name
/// a next page forever.
const MOST_EMPTY: usize = 100;

impl RuleClient {
    /// The reply to a read whose result is a list.
    pub(super) async fn read_list(&mut self, op: &Op) -> io::Result<Reply> {
        let mut previous = None;
        for _ in 0..MOST_PASSES {
            let (mut all, mut pages) = (Vec::new(), 0);
            let on_page = |page| {
                let Reply::Ok(Value::List(elements)) = page else { return Some(page) };
                all.extend(elements);
                pages += 1;
                None
            };
            if let Some(other) = self.read_pages(op, on_page).await? {
                return Ok(other);
            } else if pages == 1 || previous.as_ref() == Some(&all) {
                return Ok(Reply::Ok(Value::List(all)));
            }
            previous = Some(all);
            self.reconnect().await?;
        }
        Ok(Reply::Info("the list changed each time that its pages were read".to_owned()))
    }

    /// Passes the reply of each page on, until that returns one or no page is left.
    pub(super) async fn read_pages(
        &mut self,
        op: &Op,
        mut on_page: impl FnMut(Reply) -> Option<Reply>,
    ) -> io::Result<Option<Reply>> {
        let (mut next, mut empty) = (None, 0);
        for _ in 0..MOST_PAGES {
            let (reply, response) = self.send_last(op, next.as_deref()).await?;
            if next.is_some()
                && matches!(reply, Reply::Ok(_))
                && response.as_ref().is_some_and(|it| !it.is_success())
            {
                return Ok(Some(Reply::Info(format!(
                    "a later page is missing: {}",
                    self.transcript.last_exchange()
                ))));
            }
            empty = if reply == Reply::Ok(Value::List(Vec::new())) { empty + 1 } else { 0 };
            lock(&self.learned).has_endless_pages |= empty == MOST_EMPTY;
            let is_past_end = empty > 0 && lock(&self.learned).has_endless_pages;
            let following = response.and_then(|it| self.next_page(op, &it));
            if let Some(reply) = on_page(reply) {
                return Ok(Some(reply));
            } else if is_past_end || following.is_none() || following == next {
                return Ok(None);
            }
            next = following;
            self.reconnect().await?;
        }
        Ok(Some(Reply::Info(format!("the list has more than {MOST_PAGES} pages"))))
    }

    /// The path and the query of the next page, or its cursor if the rule has a place for one.
    fn next_page(&self, op: &Op, response: &Response) -> Option<String> {
        let rule = rule(&self.rules, &op.f).filter(|_| response.answer.is_success())?;
        let next = match rule.details().and_then(|it| it.next.as_ref()) {
            Some(locator) => self.with_reader(op, |it| response.find(locator, it.argument)),
            None => response.next_link().filter(|_| !rule.has(NEXT)),
        }?;
        Some(if rule.has(NEXT) { next } else { target(&next, &self.target) })
    }
}

/// Resolves a link on the page `current`. Its host is ignored, because servers often do not know their own. An invalid
/// link stays as it is, so that its request fails and the list does not seem to end.
fn target(link: &str, current: &str) -> String {
    redirect::join(&format!("http://node{current}"), link)
        .map_or_else(|| link.to_owned(), |url| redirect::target_of(&url))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_next_page_is_on_the_same_node() {
        for (url, target) in [
            ("https://api.example:8443/v1/a?p=2", "/v1/a?p=2"),
            ("/b?to=http://x/y", "/b?to=http://x/y"),
            ("//api.example/b?p=2", "/b?p=2"),
            ("../v2/a?p=2#top", "/v2/a?p=2"),
            ("?p=2", "/v1/a?p=2"),
            ("a?p=2", "/v1/a?p=2"),
        ] {
            assert_eq!(super::target(url, "/v1/a?p=1"), target);
        }
    }
}
