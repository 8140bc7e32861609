//! `chaos describe`: saves the OpenAPI description that a project serves. `chaos init --try` runs it as a step of `setup`.

use super::parse;
use crate::cli::exit::{Blame, ExitCode, Failure};
use chaos_connection::http::{Connection, Method};
use regex_lite::Regex;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Where frameworks serve it by default, and pages that name it.
const PATHS: [&str; 14] = [
    "/openapi.json",
    "/api/openapi.json",
    "/api/v1/openapi.json",
    "/openapi.yaml",
    "/v3/api-docs",
    "/v2/api-docs",
    "/swagger.json",
    "/swagger/v1/swagger.json",
    "/api-json",
    "/api/schema/",
    "/q/openapi",
    "/docs",
    "/api/docs",
    "/swagger/",
];
const TIMEOUT: Duration = Duration::from_secs(10);
/// A proxy responds with these while the service behind it starts.
const UNAVAILABLE: std::ops::RangeInclusive<u16> = 502..=504;

/// Writes the path and the description as a JSON list. Exits with 2 in any case, so that the run ends.
pub(in crate::cli) fn describe(file: &Path) -> Result<ExitCode, Failure> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().unavailable()?;
    let found = tokio::task::LocalSet::new().block_on(&runtime, find());
    std::fs::write(file, serde_json::to_vec(&found).unavailable()?).unavailable()?;
    Ok(ExitCode::Unknown)
}

async fn find() -> Option<(String, serde_json::Value)> {
    let variable =
        |name| crate::environment::variables().find(|(own, _)| own == name).map(|it| it.1);
    let port = variable("CHAOS_PORT")?.parse().ok()?;
    // The commands of a Compose project have only `localhost`.
    let own = SocketAddr::new(variable("CHAOS_IP")?.parse().ok()?, port);
    let address =
        if Connection::open(own).await.is_ok() { own } else { (Ipv4Addr::LOCALHOST, port).into() };
    let named = Regex::new(r#"(?i)url['"]?\s*[:=]\s*['"](/[^'"\s]+)['"]"#).expect("it is valid");
    let description = |text: &str| parse(text).ok().filter(|root| root["paths"].is_object());
    for path in PATHS {
        let Ok(Some(text)) = timeout(TIMEOUT, get(address, path)).await else { continue };
        if let Some(root) = description(&text) {
            return Some((path.to_owned(), root));
        } else if let Some(path) = named.captures(&text).map(|groups| groups[1].to_owned())
            && let Ok(Some(text)) = timeout(TIMEOUT, get(address, &path)).await
            && let Some(root) = description(&text)
        {
            return Some((path, root));
        }
    }
    None
}

async fn get(address: SocketAddr, path: &str) -> Option<String> {
    loop {
        let answer =
            Connection::open(address).await.ok()?.send(Method::GET, path, Vec::new()).await.ok()?;
        if !UNAVAILABLE.contains(&answer.status) {
            return answer.is_success().then(|| String::from_utf8_lossy(&answer.body).into_owned());
        }
        sleep(Duration::from_millis(200)).await;
    }
}
