//! Runs a scenario: a program that controls the run over HTTP, at the URL in `CHAOS_CONTROL`.
//!
//! `POST /steps` passes one step to the script, and responds when it is done. Steps that arrive meanwhile wait for their turn.
//! `GET /nodes` is served at once.

use crate::cluster::state::Cluster;
use bytes::Bytes;
use chaos_connection::http::Stream;
use chaos_node::{NodeId, Observation, Profile};
use chaos_plan::facts::notes::STEP;
use chaos_plan::plan::Plan;
use chaos_run::nemesis::{Script, StepResult};
use chaos_text::text::{one_line, shortened};
use chaos_workload::StepReader;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Response, StatusCode};
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

/// The maximum size of a step, in bytes.
const LARGEST_STEP: usize = 1 << 20;
/// The maximum length of a step or its error in the trace.
const LONGEST_NOTE: usize = 300;

type Responder = oneshot::Sender<(StatusCode, Value)>;

pub(super) enum Request {
    Step(String, Responder),
    Nodes(Responder),
}

pub(super) struct Control {
    reader: StepReader,
    requests: mpsc::UnboundedReceiver<Request>,
    waiting: VecDeque<(String, Responder)>,
    /// The request whose step is being executed.
    current: Option<Responder>,
    /// The number of steps that have been requested.
    count: u64,
    /// The server stops when this is dropped.
    _server: JoinSet<()>,
}

impl Control {
    /// Starts the server and the program, if the plan has a scenario.
    pub(super) fn start(
        cluster: &mut Cluster,
        plan: &Plan,
        profile: &Profile,
    ) -> Result<Option<Control>, String> {
        let (Some(reader), Some(command)) =
            (StepReader::new(plan, profile), plan.target.scenario_command())
        else {
            return Ok(None);
        };
        let Cluster { context, nodes, commands, .. } = cluster;
        let failed = |error| format!("cannot create the network of the scenario: {error}");
        let listener = commands
            .prepare_scenario(&context.site, nodes, plan.schedule.duration)
            .map_err(failed)?;
        let url = format!("http://{}", listener.local_addr().map_err(failed)?);
        let ((sender, requests), mut server) = (mpsc::unbounded_channel(), JoinSet::new());
        server.spawn_local(serve(listener, sender));
        commands.start(
            context,
            nodes,
            &command,
            &BTreeMap::from([("CHAOS_CONTROL".to_owned(), url)]),
            None,
        )?;
        Ok(Some(Control {
            reader,
            requests,
            waiting: VecDeque::new(),
            current: None,
            count: 0,
            _server: server,
        }))
    }

    /// Waits for the next request. The future is cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Request> {
        self.requests.recv().await
    }

    pub(super) fn receive(&mut self, request: Request, cluster: &Cluster, script: &Script) {
        match request {
            Request::Step(text, responder) => self.waiting.push_back((text, responder)),
            Request::Nodes(responder) => {
                _ = responder.send((StatusCode::OK, nodes(cluster, script.leader())));
            }
        }
    }

    /// Responds to the step that is done, and passes the next one to the script. The faults of that step must have been injected.
    pub(super) fn exchange(&mut self, cluster: &mut Cluster, script: &mut Script) {
        if let Some(StepResult { found, unmet }) = script.take_result()
            && let Some(responder) = self.current.take()
        {
            let (mut status, mut body) = (StatusCode::OK, json!(found));
            if let Some(error) = unmet {
                self.note(cluster, &format!("fails: {error}"));
                (status, body["error"]) = (StatusCode::CONFLICT, error.into());
            }
            // The program may have closed the connection.
            let _ = responder.send((status, body));
        }
        while script.awaits_request()
            && let Some((text, responder)) = self.waiting.pop_front()
        {
            self.count += 1;
            self.note(cluster, &format!("is {text}"));
            match self.reader.read(&text, self.count) {
                Ok(steps) => {
                    script.request(steps);
                    self.current = Some(responder);
                }
                Err(error) => {
                    self.note(cluster, &format!("is malformed: {}", error.message));
                    let _ =
                        responder.send(error_response(StatusCode::BAD_REQUEST, &error.to_string()));
                }
            }
        }
    }

    fn note(&self, cluster: &mut Cluster, text: &str) {
        let text = format!(
            "the scenario's step {} {}",
            self.count,
            shortened(&one_line(text), LONGEST_NOTE)
        );
        cluster.note(NodeId(1), Observation::Note { topic: STEP.to_owned(), text });
    }
}

fn nodes(cluster: &Cluster, leader: Option<NodeId>) -> Value {
    let site = &cluster.context.site;
    let (target, names) = (&site.spec.target, site.spec.target.names());
    let describe = |node: NodeId| {
        json!({
            "id": node.to_string(),
            "name": names.of(node),
            "role": target.server().and_then(|server| server.role_of(node)).map(|role| &role.name),
            "address": site.place(node).ip(),
            "port": site.place(node).port(0),
            "running": cluster.nodes[node].is_up(),
            "leader": leader == Some(node),
        })
    };
    site.spec.node_ids().map(describe).collect()
}

fn error_response(status: StatusCode, message: &str) -> (StatusCode, Value) {
    (status, json!({ "error": message }))
}

async fn serve(listener: TcpListener, requests: mpsc::UnboundedSender<Request>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        let _ = stream.set_nodelay(true);
        let requests = requests.clone();
        let service = service_fn(move |request| {
            let requests = requests.clone();
            async move {
                let (status, body) = respond(request, &requests).await;
                let response =
                    Response::builder().status(status).header(CONTENT_TYPE, "application/json");
                response.body(Full::new(Bytes::from(format!("{body}\n"))))
            }
        });
        connections.spawn_local(
            http1::Builder::new().auto_date_header(false).serve_connection(Stream(stream), service),
        );
    }
}

async fn respond(
    request: hyper::Request<Incoming>,
    requests: &mpsc::UnboundedSender<Request>,
) -> (StatusCode, Value) {
    let (responder, response) = oneshot::channel();
    let request = match (request.method(), request.uri().path()) {
        (&Method::GET, "/nodes") => Request::Nodes(responder),
        (&Method::POST, "/steps") => {
            match Limited::new(request.into_body(), LARGEST_STEP).collect().await {
                Ok(body) => {
                    Request::Step(String::from_utf8_lossy(&body.to_bytes()).into_owned(), responder)
                }
                Err(error) => {
                    return error_response(
                        StatusCode::BAD_REQUEST,
                        &format!("cannot read the step: {error}"),
                    );
                }
            }
        }
        _ => {
            return error_response(StatusCode::NOT_FOUND, "expected `POST /steps` or `GET /nodes`");
        }
    };
    let _ = requests.send(request);
    response
        .await
        .unwrap_or_else(|_| error_response(StatusCode::SERVICE_UNAVAILABLE, "the run is over"))
}
