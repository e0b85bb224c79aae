//! Entry points for the fuzzer: decoding of server responses by the client library. fuzz/README.md
//! lists the properties that must hold.

use std::{
    collections::VecDeque,
    convert::Infallible,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::FutureExt as _;
use http::{HeaderMap, HeaderName, HeaderValue, Response};
use hyper::body::{Body, Frame};
use prost::{Message as _, bytes::Bytes};
use tonic::Code;
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::{
    Endpoint, Error, FailedTry, Reason, Rejected,
    proto::{ClusterView, GetClusterRequest, Server, cluster_client::ClusterClient},
    transport::{
        error_details::without_malformed_details,
        failure::{CallTryFailure, leader_in},
        leader::LeaderFinder,
        session::{RevisionsSeenByClient, revision_in},
    },
};

const SEEDS: [&str; 2] = ["s1:7400", "s2:7400"];

/// Decodes an HTTP response to `GetCluster`. `bytes` contains headers, trailers and body, separated
/// by empty lines. Every input must result in a view of the cluster or an error.
pub fn answer(bytes: &[u8]) -> Result<ClusterView, Error> {
    let (headers, rest) = split(bytes);
    let (trailers, body) = split(rest);
    let mut response = Response::new(InMemoryHttpBody(
        [
            Frame::data(Bytes::copy_from_slice(body)),
            Frame::trailers(self::headers(trailers)),
        ]
        .into(),
    ));
    *response.headers_mut() = self::headers(headers);
    let mut response = Some(response);
    let server = tower::service_fn(move |_| {
        let response = response.take().expect("the client sends one request");
        std::future::ready(Ok::<_, Infallible>(without_malformed_details(response)))
    });
    let answered = ClusterClient::new(server)
        .get_cluster(GetClusterRequest {})
        .now_or_never()
        .expect("the response needs no waiting");
    let session = RevisionsSeenByClient::default();
    match answered {
        Ok(answer) => {
            session.note(revision_in(answer.metadata()));
            Ok(answer.into_inner())
        }
        Err(status) => {
            session.note(revision_in(status.metadata()));
            assert_eq!(session.revision(), session.last());
            let failure = CallTryFailure::from(status);
            assert_ne!(failure.problem(), "");
            Err(match failure {
                CallTryFailure::Final(rejected) | CallTryFailure::Busy(rejected, _) => {
                    rejected.into()
                }
                CallTryFailure::NotLeader(rejected) => {
                    redirected(&rejected);
                    rejected.into()
                }
                CallTryFailure::Undecided(lost) => crate::Unavailable {
                    obstacle: lost.obstacle,
                    tries: vec![FailedTry {
                        server: String::new(),
                        problem: lost.problem,
                    }],
                    waited: std::time::Duration::ZERO,
                    outcome_unknown: lost.maybe_executed,
                }
                .into(),
            })
        }
    }
}

fn redirected(refusal: &Rejected) {
    let finder = LeaderFinder::unconnected(&SEEDS);
    let (term, leader) = leader_in(refusal);
    let hint = leader.map(|endpoint| finder.server_at(&endpoint));
    let by = &finder.servers()[0];
    finder.note_not_leader(by, term, hint.as_ref());
    assert_consistent(&finder);
    assert_eq!(finder.leadership().borrow().term, term);
}

/// Passes views of the cluster to a `LeaderFinder`, one after the other. Checks that the term never
/// decreases and that the client still knows the configured servers.
pub fn views(views: Vec<ClusterView>) {
    let finder = LeaderFinder::unconnected(&SEEDS);
    let mut term = 0;
    for view in views {
        finder.accept(view);
        assert_consistent(&finder);
        let known = finder.leadership().borrow().term;
        assert!(known >= term, "term {known} after {term}");
        term = known;
    }
}

fn assert_consistent(finder: &LeaderFinder) {
    let servers = finder.servers();
    for seed in SEEDS {
        assert!(
            servers
                .iter()
                .any(|server| server.endpoint.as_str() == seed)
        );
    }
    for (index, server) in servers.iter().enumerate() {
        assert!(!servers[..index].iter().any(|other| other.is(server)));
    }
    for address in finder.addresses() {
        assert_endpoint(&address);
    }
    let known = finder.leadership().borrow().clone();
    assert!(finder.for_leader(&known, &[]).is_some());
    assert!(finder.for_any(&[]).is_some());
    assert!(finder.for_watch(&servers).is_none());
}

/// Checks that a valid server address has only one spelling, made of its host and port.
pub fn assert_endpoint(text: &str) {
    let Ok(endpoint) = text.parse::<Endpoint>() else {
        return;
    };
    let (host, port) = (endpoint.host(), endpoint.port());
    let written = if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    };
    assert_eq!(written, text);
}

fn split(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.windows(2).position(|pair| pair == b"\n\n") {
        Some(end) => (&bytes[..end], &bytes[end + 2..]),
        None => (bytes, &[]),
    }
}

/// Parses lines `name:value` as HTTP headers. Invalid headers are omitted, because HTTP would
/// refuse them.
fn headers(lines: &[u8]) -> HeaderMap {
    let header = |line: &[u8]| {
        let colon = line.iter().position(|byte| *byte == b':')?;
        let name = HeaderName::from_bytes(&line[..colon]).ok()?;
        Some((name, HeaderValue::from_bytes(&line[colon + 1..]).ok()?))
    };
    lines
        .split(|byte| *byte == b'\n')
        .filter_map(header)
        .collect()
}

/// An HTTP body whose frames are all in memory.
struct InMemoryHttpBody(VecDeque<Frame<Bytes>>);

impl Body for InMemoryHttpBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.pop_front().map(Ok))
    }
}

/// Initial fuzz inputs for [`answer`]: a view of the cluster, and errors in headers and in
/// trailers.
pub fn answer_seeds() -> Vec<Vec<u8>> {
    let mut view = vec![0];
    let message = view_of(3, 1).encode_to_vec();
    view.extend(
        u32::try_from(message.len())
            .expect("a short one")
            .to_be_bytes(),
    );
    view.extend(message);
    let ok = b"content-type:application/grpc\nquorid-revision:7\n\ngrpc-status:0\n\n";
    let mut seeds = vec![[ok.as_slice(), &view].concat()];
    for (code, reason) in [
        (Code::Unavailable, Reason::NotLeader),
        (Code::ResourceExhausted, Reason::Busy),
        (Code::AlreadyExists, Reason::LoginNameTaken),
        (Code::Unavailable, Reason::NoQuorum),
    ] {
        let metadata = [("term", "4"), ("leader_address", "s2:7400")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let details = ErrorDetails::with_error_info(reason.as_str(), "quorid", metadata);
        let response =
            tonic::Status::with_error_details(code, "no\u{1b}[2J", details).into_http::<()>();
        let mut lines = Vec::new();
        for (name, value) in response.headers() {
            lines.extend([name.as_str().as_bytes(), b":", value.as_bytes(), b"\n"].concat());
        }
        seeds.push(lines.clone());
        seeds.push([b"content-type:application/grpc\n\n", lines.as_slice()].concat());
    }
    seeds
}

/// A view of a cluster of three servers with this term and leader.
pub fn view_of(term: u64, leader_id: u64) -> ClusterView {
    let servers = (1..=3).map(|id| Server {
        id,
        name: format!("s{id}"),
        client_address: format!("s{id}:7400"),
        peer_address: format!("[::{id}]:7401"),
        voter: id < 3,
    });
    ClusterView {
        cluster_id: "01890a5d-ac96-774b-bcce-b302099a8057".to_owned(),
        term,
        leader_id,
        servers: servers.collect(),
        answered_by: leader_id,
    }
}
