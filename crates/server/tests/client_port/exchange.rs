//! Tests of the `Exchange` call, which sends many requests on one stream.

use std::collections::BTreeSet;

use quorid_api::{
    SHORT_PAGE,
    proto::{
        Account, Consistency, CreateAccountRequest, ExchangeRequest, ExchangeResponse,
        GetAccountRequest, GetGroupRequest, ListAccountsRequest, ReadOptions,
        exchange_request::Request as Asked, exchange_response::Answer as Answered,
        requests_client::RequestsClient,
    },
};
use quorid_runtime::access::AccessMode;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Code, Status, Streaming, transport::Channel};

use crate::support::{TestServer, exchange, outcome, refusal};

/// Maximum number of unanswered requests on an `Exchange` stream, as documented in requests.proto.
const UNDER_WAY_MAX: u64 = 1024;

/// Client side of one `Exchange` stream.
struct RequestStreamTestClient {
    requests: Option<mpsc::UnboundedSender<ExchangeRequest>>,
    answers: Streaming<ExchangeResponse>,
}

impl RequestStreamTestClient {
    async fn open(channel: &Channel) -> Self {
        let (requests, sent) = mpsc::unbounded_channel();
        let sent = UnboundedReceiverStream::new(sent);
        let answers = RequestsClient::new(channel.clone()).exchange(sent).await;
        Self {
            requests: Some(requests),
            answers: answers.expect("opened").into_inner(),
        }
    }

    fn send(&self, request: ExchangeRequest) {
        let requests = self.requests.as_ref().expect("open");
        requests.send(request).expect("the stream is open");
    }

    fn ask(&self, id: u64, asked: Asked) {
        self.send(ExchangeRequest {
            id,
            request: Some(asked),
            ..ExchangeRequest::default()
        });
    }

    fn cancel(&self, id: u64) {
        self.send(ExchangeRequest {
            id,
            cancel: true,
            ..ExchangeRequest::default()
        });
    }

    async fn next(&mut self) -> Result<Option<ExchangeResponse>, Status> {
        self.answers.message().await
    }

    async fn answer(&mut self) -> (u64, Result<Answered, Status>) {
        let answer = self.next().await.expect("open").expect("an answer");
        (answer.id, outcome(answer))
    }

    /// Ends the client's side of an `Exchange` stream, and returns the ids of the remaining
    /// answers.
    async fn finish(mut self) -> Result<Vec<u64>, Status> {
        self.requests = None;
        let mut ids = Vec::new();
        while let Some(answer) = self.next().await? {
            ids.push(answer.id);
        }
        Ok(ids)
    }
}

fn create(name: &str) -> Asked {
    Asked::CreateAccount(CreateAccountRequest {
        account: Some(Account {
            login_name: name.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    })
}

fn get(name: &str) -> Asked {
    Asked::GetAccount(GetAccountRequest {
        name: format!("accounts/login:{name}"),
        ..GetAccountRequest::default()
    })
}

/// Returns a request that the server does not answer, because it waits for a revision that is never
/// reached.
fn wait() -> Asked {
    Asked::GetGroup(GetGroupRequest {
        name: "groups/name:none".to_owned(),
        read: Some(ReadOptions {
            consistency: Consistency::AtLeastRevision.into(),
            min_revision: 1 << 20,
        }),
        with_groups: false,
    })
}

fn username(answer: Result<Answered, Status>) -> String {
    match answer {
        Ok(Answered::Account(account)) => account.login_name,
        other => panic!("no account: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_many_requests_at_once_gets_its_own_answer() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut stream = RequestStreamTestClient::open(&server.connect_as_admin().await).await;
    for id in 1..=900 {
        stream.ask(id, create(&format!("user{id}")));
    }
    let mut open: BTreeSet<u64> = (1..=900).collect();
    let mut revisions = BTreeSet::new();
    while !open.is_empty() {
        let answer = stream.next().await.expect("open").expect("an answer");
        assert!(open.remove(&answer.id), "{} twice", answer.id);
        revisions.insert(answer.revision);
        let id = answer.id;
        assert_eq!(username(outcome(answer)), format!("user{id}"));
    }
    assert_eq!(revisions.len(), 900);

    stream.ask(901, get("user17"));
    let (id, answer) = stream.answer().await;
    assert_eq!((id, username(answer)), (901, "user17".to_owned()));
    stream.ask(902, create("user17"));
    let (id, answer) = stream.answer().await;
    assert_eq!(id, 902);
    let (code, reason) = refusal(answer);
    assert_eq!(
        (code, reason.as_str()),
        (Code::AlreadyExists, "LOGIN_NAME_TAKEN")
    );
    assert_eq!(
        stream.finish().await.expect("a good end"),
        Vec::<u64>::new()
    );

    // Metrics count a request on a stream like a single call.
    let metrics = server.get("/metrics").await;
    for line in [
        r#"quorid_requests_total{code="OK",method="quorid.v1.Accounts/CreateAccount"} 900"#,
        r#"quorid_requests_total{code="ALREADY_EXISTS",method="quorid.v1.Accounts/CreateAccount"} 1"#,
        r#"quorid_requests_total{code="OK",method="quorid.v1.Accounts/GetAccount"} 1"#,
    ] {
        assert!(metrics.contains(line), "{line} is not in {metrics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_ends_at_its_deadline_or_when_it_is_cancelled() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut stream =
        RequestStreamTestClient::open(&server.connect_without_certificate().await).await;
    stream.ask(1, wait());
    stream.send(ExchangeRequest {
        id: 2,
        timeout_ms: 30,
        request: Some(wait()),
        ..ExchangeRequest::default()
    });
    let (id, answer) = stream.answer().await;
    assert_eq!(id, 2);
    let (code, reason) = refusal(answer);
    assert_eq!(
        (code, reason.as_str()),
        (Code::DeadlineExceeded, "DEADLINE_EXCEEDED")
    );
    stream.cancel(1);
    stream.cancel(99); // The server ignores the cancellation of an unknown request.
    stream.ask(3, create("ana"));
    assert_eq!(stream.answer().await.0, 3);
    assert_eq!(
        stream.finish().await.expect("a good end"),
        Vec::<u64>::new()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_the_limit_are_refused_and_cancelling_makes_room() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut stream = RequestStreamTestClient::open(&server.connect_as_admin().await).await;
    for id in 1..=UNDER_WAY_MAX {
        stream.ask(id, wait());
    }
    stream.ask(5000, create("ana"));
    let (id, answer) = stream.answer().await;
    assert_eq!(id, 5000);
    let (code, reason) = refusal(answer);
    assert_eq!((code, reason.as_str()), (Code::ResourceExhausted, "BUSY"));
    stream.cancel(1);
    stream.ask(5001, create("ana"));
    assert_eq!(stream.answer().await.0, 5001);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_request_ends_the_stream_after_the_others_are_answered() {
    let server = TestServer::start(AccessMode::Open).await;
    let channel = server.connect_without_certificate().await;
    let nothing = ExchangeRequest {
        id: 2,
        ..ExchangeRequest::default()
    };
    let again = ExchangeRequest {
        id: 1,
        request: Some(get("ana")),
        ..ExchangeRequest::default()
    };
    let large = ExchangeRequest {
        id: 2,
        request: Some(get(&"a".repeat(65 * 1024))),
        ..ExchangeRequest::default()
    };
    for (bad, said) in [
        (nothing, "request 2 on the stream has a type"),
        (again, "request 1 on the stream is still in progress"),
        (large, "message length too large"),
    ] {
        let mut stream = RequestStreamTestClient::open(&channel).await;
        stream.send(ExchangeRequest {
            id: 1,
            timeout_ms: 50,
            request: Some(wait()),
            ..ExchangeRequest::default()
        });
        stream.send(bad);
        let (id, answer) = stream.answer().await;
        assert_eq!((id, refusal(answer).0), (1, Code::DeadlineExceeded));
        let status = stream.next().await.expect_err("the end");
        assert_eq!(status.code(), Code::InvalidArgument);
        assert!(status.message().contains(said), "{status:?}");
    }
    // The server refuses a stream whose login cannot be parsed.
    let refused = exchange(&channel, Some("no colon"), get("ana")).await;
    assert_eq!(refused.expect_err("refused").code(), Code::Unauthenticated);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_refuses_long_pages() {
    let server = TestServer::start(AccessMode::Open).await;
    let channel = server.connect_without_certificate().await;
    exchange(&channel, None, create("ana"))
        .await
        .expect("created");
    let list = async |page_size| {
        let request = ListAccountsRequest {
            page_size,
            ..ListAccountsRequest::default()
        };
        exchange(&channel, None, Asked::ListAccounts(request)).await
    };
    for short in [1, SHORT_PAGE] {
        let Ok(Answered::Accounts(page)) = list(short).await else {
            panic!("no page of {short}");
        };
        assert_eq!(page.accounts.len(), 1);
    }
    for long in [0, SHORT_PAGE + 1] {
        let (code, reason) = refusal(list(long).await);
        assert_eq!(
            (code, reason.as_str()),
            (Code::InvalidArgument, "INVALID_PAGE_SIZE")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_ends_a_stream_with_an_error_that_allows_a_retry() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut stream =
        RequestStreamTestClient::open(&server.connect_without_certificate().await).await;
    stream.ask(1, create("ana"));
    assert_eq!(stream.answer().await.0, 1);
    server.server.stop().await.expect("stopped");
    let status = stream.next().await.expect_err("the end");
    let (code, reason) = (status.code(), status.message().to_owned());
    assert_eq!(code, Code::Unavailable, "{reason}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_without_a_certificate_has_at_most_two_streams() {
    let server = TestServer::start(AccessMode::Open).await;
    let (channel, admin) = (
        server.connect_without_certificate().await,
        server.connect_as_admin().await,
    );
    let mut open = Vec::new();
    for _ in 0..2 {
        open.push(RequestStreamTestClient::open(&channel).await);
        open.push(RequestStreamTestClient::open(&admin).await);
    }
    let requests = tokio_stream::pending();
    let refused = RequestsClient::new(channel.clone())
        .exchange(requests)
        .await;
    let refused = refused.expect_err("one too many");
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert!(refused.message().contains("2 open streams"), "{refused}");
    open.push(RequestStreamTestClient::open(&admin).await);
    // When one `Exchange` stream ends, the client can open another one.
    let first = open.swap_remove(0);
    first.finish().await.expect("a good end");
    let mut next = RequestStreamTestClient::open(&channel).await;
    next.ask(1, create("ana"));
    assert_eq!(next.answer().await.0, 1);
}

/// A client that reads slowly on an `Exchange` stream gets all answers. Meanwhile, the flow control
/// of its connection limits how much it can send.
#[tokio::test(flavor = "multi_thread")]
async fn a_slow_reader_loses_nothing() {
    let server = TestServer::start(AccessMode::Open).await;
    let channel = server.connect_without_certificate().await;
    let mut other = RequestStreamTestClient::open(&channel).await;
    let mut slow = RequestStreamTestClient::open(&channel).await;
    slow.ask(0, create("ana"));
    assert_eq!(slow.answer().await.0, 0);
    // The answers on this stream exceed the HTTP/2 flow-control windows by far, and the client
    // reads none of them yet.
    for id in 1..=20_000 {
        slow.ask(id, get("ana"));
    }
    // Another stream on the same connection is not blocked by the unread answers.
    other.ask(1, get("ana"));
    assert_eq!(username(other.answer().await.1), "ana");
    let ids: BTreeSet<u64> = slow
        .finish()
        .await
        .expect("a good end")
        .into_iter()
        .collect();
    assert_eq!(ids.len(), 20_000);
}
