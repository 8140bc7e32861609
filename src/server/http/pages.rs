//! Reads that follow the pages of a list.
//!
//! Pages are no snapshot: a write between two of them may show in part. So a list of several pages is read until
//! two passes are equal, as in a double collect (Afek et al., *Atomic Snapshots of Shared Memory*, 1993).

use super::client::HttpClient;
use super::response::Response;
use super::rules::{NEXT, rule};
use chaos_node::{Op, Reply, Value};
use std::io;

const MOST_PAGES: usize = 10_000;
const MOST_PASSES: usize = 3;

impl HttpClient {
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
        let mut next = None;
        for _ in 0..MOST_PAGES {
            let (reply, response) = self.send_last(op, next.as_deref()).await?;
            let is_empty = reply == Reply::Ok(Value::List(Vec::new()));
            let following = response.and_then(|it| self.next_page(op, &it));
            if let Some(reply) = on_page(reply) {
                return Ok(Some(reply));
            } else if is_empty || following.is_none() || following == next {
                return Ok(None);
            }
            next = following;
            self.reconnect().await?;
        }
        Ok(Some(Reply::Info(format!("the list has more than {MOST_PAGES} pages"))))
    }

    /// The URL of the next page, or its cursor if the rule has a place for one.
    fn next_page(&self, op: &Op, response: &Response) -> Option<String> {
        let rule = rule(&self.rules, &op.f).filter(|_| response.answer.is_success())?;
        match rule.details().and_then(|it| it.next.as_ref()) {
            Some(locator) => response.find(locator),
            None => response.next_link().filter(|_| !rule.has(NEXT)),
        }
    }
}

/// The path and the query of a page's URL. Its host is ignored, because servers often do not know their own.
pub(super) fn target(url: &str, first: &str) -> String {
    let path = first.split('?').next().unwrap_or_default();
    match url.split_once("://").filter(|(scheme, _)| scheme.chars().all(char::is_alphabetic)) {
        Some((_, rest)) => rest.find('/').map_or("/", |at| &rest[at..]).to_owned(),
        None if url.starts_with('/') => url.to_owned(),
        None if url.starts_with('?') => format!("{path}{url}"),
        None => format!("{}{url}", &path[..=path.rfind('/').unwrap_or_default()]),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_next_page_is_on_the_same_node() {
        for (url, target) in [
            ("https://api.example:8443/v1/a?p=2", "/v1/a?p=2"),
            ("/b?to=http://x/y", "/b?to=http://x/y"),
            ("?p=2", "/v1/a?p=2"),
            ("a?p=2", "/v1/a?p=2"),
        ] {
            assert_eq!(super::target(url, "/v1/a?p=1"), target);
        }
    }
}
