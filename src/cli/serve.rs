//! `chaos serve`: shows reports in the browser of another machine.
//!
//! Serves the files below one folder, to read. It follows no link, so nothing outside of the folder gets
//! out. On a loopback address it also rejects requests for a domain name: a web page could make its own
//! name point here (DNS rebinding) and read the reports.

use super::args::ServeArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::report::folder::PAGE;
use crate::report::html::folder_page;
use crate::report::html::sources::SOURCES_PAGE;
use anyhow::{Context, anyhow};
use bytes::Bytes;
use chaos_connection::http::Stream;
use http_body_util::{Either, Full};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{
    ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, HeaderValue, LOCATION,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use std::cmp::Reverse;
use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{self, Read};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context as Task, Poll};
use std::time::{Duration, SystemTime};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

/// The usual port, so that bookmarks keep working.
const PORT: u16 = 8417;

/// The page in the folder of a campaign.
const INDEX: &str = "index.html";

/// The longest time for one answer.
const PATIENCE: Duration = Duration::from_secs(600);

/// The bytes of a file that are in memory at once.
const CHUNK: u64 = 64 << 10;

const HTML: &str = "text/html; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// For HTML under another name than that of our reports, as from `chaos check --html`. Any program may have written it.
const SANDBOX: &str = "sandbox; default-src 'none'; style-src 'unsafe-inline'";

type Answer = Response<Either<Full<Bytes>, FileBody>>;

pub(super) fn serve(args: &ServeArgs) -> Result<ExitCode, Failure> {
    let place = args.folder.display();
    // A campaign that starts later will write there.
    if args.folder == Path::new("reports") {
        fs::create_dir_all(&args.folder).with_context(|| place.to_string()).unavailable()?;
    }
    if !args.folder.is_dir() {
        return Err(anyhow!(
            "{place}: no such folder: name that of a campaign, or of all campaigns"
        ))
        .usage();
    }
    let folder = fs::canonicalize(&args.folder).with_context(|| place.to_string()).usage()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    LocalSet::new().block_on(&runtime.unavailable()?, async {
        let listener = bind(args).await?;
        let address = listener.local_addr().unavailable()?;
        let mut interrupt = signal(SignalKind::interrupt()).unavailable()?;
        let mut terminate = signal(SignalKind::terminate()).unavailable()?;
        say(&format!("http://{address}/ shows {place}; Ctrl-C ends it\n"))?;
        let site = Rc::new(Site { folder, is_local: address.ip().is_loopback() });
        tokio::select! {
            () = site.serve(&listener) => {}
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        Ok(ExitCode::Valid)
    })
}

async fn bind(args: &ServeArgs) -> Result<TcpListener, Failure> {
    let port = args.port.unwrap_or(PORT);
    match TcpListener::bind((args.address, port)).await {
        Err(error) if args.port.is_none() && error.kind() == io::ErrorKind::AddrInUse => {
            TcpListener::bind((args.address, 0)).await.unavailable()
        }
        bound => bound.with_context(|| format!("{}, port {port}", args.address)).unavailable(),
    }
}

struct Site {
    /// Without links.
    folder: PathBuf,
    is_local: bool,
}

impl Site {
    async fn serve(self: Rc<Site>, listener: &TcpListener) {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // For example because too many files are open.
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let site = self.clone();
            let service = service_fn(move |request| {
                let answer = site.answer(&request);
                async { Ok::<_, Infallible>(answer) }
            });
            let connection =
                http1::Builder::new().keep_alive(false).serve_connection(Stream(stream), service);
            // A browser that is gone needs no answer.
            spawn_local(async { _ = timeout(PATIENCE, connection).await });
        }
    }

    fn answer(&self, request: &Request<Incoming>) -> Answer {
        let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
        if self.is_local && !host.is_some_and(is_address) {
            return refusal(StatusCode::MISDIRECTED_REQUEST);
        }
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            let mut answer = refusal(StatusCode::METHOD_NOT_ALLOWED);
            answer.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return answer;
        }
        self.find(request.uri().path()).unwrap_or_else(|| refusal(StatusCode::NOT_FOUND))
    }

    fn find(&self, url: &str) -> Option<Answer> {
        let names = names(url)?;
        let path = names.iter().fold(self.folder.clone(), |path, name| path.join(name));
        // A path that leads elsewhere has a link in it.
        if fs::canonicalize(&path).ok()? != path {
            return None;
        }
        match (path.is_dir(), url.ends_with('/')) {
            (true, true) => file(&path.join(INDEX)).or_else(|| {
                let name = names.last().map_or("reports", String::as_str);
                let page = folder_page(name, &entries(&path)?);
                Some(answer(StatusCode::OK, HTML, Either::Left(page.into())))
            }),
            (true, false) => {
                let mut answer = refusal(StatusCode::MOVED_PERMANENTLY);
                answer.headers_mut().insert(LOCATION, format!("{url}/").parse().ok()?);
                Some(answer)
            }
            (false, false) => file(&path),
            (false, true) => None,
        }
    }
}

/// Whether a `Host` is an IP address or `localhost`, with or without a port.
fn is_address(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let name = name.map_or(host, |(name, _)| name);
    let inner = name.strip_prefix('[').and_then(|name| name.strip_suffix(']'));
    name.eq_ignore_ascii_case("localhost")
        || name.parse::<Ipv4Addr>().is_ok()
        || inner.is_some_and(|name| name.parse::<Ipv6Addr>().is_ok())
}

/// The names in the path of a URL. `None` if one of them could lead out of the folder.
fn names(url: &str) -> Option<Vec<String>> {
    let path = url.strip_prefix('/')?;
    let path = path.trim_suffix('/');
    if path.is_empty() {
        return (url == "/").then(Vec::new);
    }
    let is_name =
        |name: &String| !name.contains(['/', '\0']) && !["", ".", ".."].contains(&name.as_str());
    let decode = |part| percent_decode_str(part).decode_utf8().ok().map(String::from);
    path.split('/').map(|part| decode(part).filter(is_name)).collect()
}

/// The files and folders in a folder, the newest first. Leaves out links, which are not served.
fn entries(folder: &Path) -> Option<Vec<String>> {
    let mut entries: Vec<(Reverse<Option<SystemTime>>, String)> = Vec::new();
    for entry in fs::read_dir(folder).ok()?.flatten() {
        let Ok(kind) = entry.file_type() else { continue };
        let name = entry.file_name().to_string_lossy().into_owned();
        let name = if kind.is_dir() { format!("{name}/") } else { name };
        let changed = entry.metadata().and_then(|entry| entry.modified()).ok();
        if kind.is_dir() || kind.is_file() {
            entries.push((Reverse(changed), name));
        }
    }
    entries.sort();
    Some(entries.into_iter().map(|(_, name)| name).collect())
}

fn file(path: &Path) -> Option<Answer> {
    let own = fs::symlink_metadata(path).ok().filter(fs::Metadata::is_file)?;
    // Only our own pages may run scripts.
    let is_page =
        path.file_name().is_some_and(|name| name == INDEX || name == PAGE || name == SOURCES_PAGE);
    let is_html = path.extension().is_some_and(|extension| extension == "html");
    let kind = if is_html { HTML } else { TEXT };
    let body = FileBody { file: File::open(path).ok()?, left: own.len() };
    let mut answer = answer(StatusCode::OK, kind, Either::Right(body));
    if is_page {
        // A page can read this header, and corrects its commands if its folder was moved.
        let folder =
            percent_encode(path.parent()?.as_os_str().as_encoded_bytes(), NON_ALPHANUMERIC);
        answer
            .headers_mut()
            .insert("server-timing", format!("folder;desc=\"{folder}\"").parse().ok()?);
    } else if is_html {
        answer.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(SANDBOX));
    }
    Some(answer)
}

fn refusal(status: StatusCode) -> Answer {
    answer(status, TEXT, Either::Left(format!("{status}\n").into()))
}

fn answer(status: StatusCode, kind: &'static str, body: Either<Full<Bytes>, FileBody>) -> Answer {
    let mut answer = Response::new(body);
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    // Pages of running campaigns change.
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    answer
}

/// A file that is read while it is sent. The rest of a file that grows is left out.
struct FileBody {
    file: File,
    left: u64,
}

impl Body for FileBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Task<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.left == 0 {
            return Poll::Ready(None);
        }
        let mut chunk = vec![0; self.left.min(CHUNK) as usize];
        Poll::Ready(Some(self.file.read(&mut chunk).and_then(|read| {
            if read == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            chunk.truncate(read);
            self.left -= read as u64;
            Ok(Frame::data(chunk.into()))
        })))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}

#[cfg(test)]
mod tests {
    use super::{is_address, names};

    #[test]
    fn a_name_in_a_url_never_leads_out_of_the_folder() {
        let found = |url| names(url).map(|names| names.join("|"));
        assert_eq!(found("/").as_deref(), Some(""));
        assert_eq!(found("/a%20b/runs/").as_deref(), Some("a b|runs"));
        assert_eq!(found("/%e/%+1").as_deref(), Some("%e|%+1"));
        let bad =
            ["", "a", "//", "//host", "/..", "/a/../b", "/%2e%2e/", "/a%2fb", "/a%00", "/%ff"];
        for url in bad {
            assert_eq!(found(url), None, "{url}");
        }
    }

    #[test]
    fn a_domain_name_is_no_address() {
        for host in ["localhost", "LOCALHOST:1", "127.0.0.1:8417", "127.0.0.1", "[::1]:80", "[::1]"]
        {
            assert!(is_address(host), "{host}");
        }
        for host in
            ["", "example.org", "example.org:80", "127.0.0.1.example.org", "::1]", "localhost:x"]
        {
            assert!(!is_address(host), "{host}");
        }
    }
}
