use std::collections::VecDeque;

use quorid_runtime::seams::{BoxFuture, BoxedIo, ConnectionListener, Network, SystemClock};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

/// Answers each connection with the next status and error code. Status 0 closes it instead.
#[derive(Default)]
struct Script {
    answers: parking_lot::Mutex<VecDeque<(u16, &'static str)>>,
    requests: Arc<parking_lot::Mutex<Vec<String>>>,
}

impl Network for Script {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let (near, mut far) = tokio::io::duplex(1 << 16);
        let (status, code) = self.answers.lock().pop_front().expect("an answer");
        let requests = Arc::clone(&self.requests);
        tokio::spawn(async move {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(far.read_u8().await?);
            }
            requests.lock().push(String::from_utf8(head).unwrap());
            if status == 0 {
                return Ok(());
            }
            let body = match code {
                "" => String::new(),
                code => format!("<Error><Code>{code}</Code></Error>"),
            };
            let head = format!(
                "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {}",
                body.len()
            );
            far.write_all(format!("{head}\r\n\r\n{body}").as_bytes())
                .await?;
            far.read_to_end(&mut Vec::new()).await.map(drop)
        });
        Box::pin(async { Ok(Box::new(near) as BoxedIo) })
    }

    fn bind<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        unreachable!("a client does not listen")
    }
}

fn client(answers: &[(u16, &'static str)]) -> (Client, Arc<Script>) {
    let script = Arc::new(Script::default());
    script.answers.lock().extend(answers);
    let settings = quorid_directory::Bucket {
        url: "http://s3.test/backups/id".to_owned(),
        ..Default::default()
    };
    let http = http_client::Client::new(Arc::<Script>::clone(&script), None);
    let client = Client::new(
        &settings,
        Access::new(&settings, "secret"),
        &http,
        Arc::new(SystemClock),
    );
    (client.unwrap(), script)
}

#[tokio::test(start_paused = true)]
async fn only_transient_errors_are_retried_and_not_forever() {
    for (answers, succeeds) in [
        (
            &[
                (503, "SlowDown"),
                (0, ""),
                (400, "RequestTimeout"),
                (429, ""),
                (200, ""),
            ][..],
            true,
        ),
        (&[(500, ""); ATTEMPTS as usize], false),
        (&[(403, "AccessDenied"); 2], false),
        (&[(400, "ExpiredToken")], false),
    ] {
        let (client, script) = client(answers);
        let put = client.put("a", "text".into()).await;
        assert_eq!(put.is_ok(), succeeds, "{answers:?}: {put:?}");
        assert!(script.answers.lock().is_empty(), "{answers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_with_status_200_is_an_error() {
    let (client, _) = client(&[(200, "InternalError"), (200, "InvalidPart")]);
    let error = client
        .send(Call::new(Method::Post, "a"))
        .await
        .err()
        .unwrap();
    assert_eq!(error.to_string(), "it returned 200 OK: InvalidPart");
}

#[tokio::test(start_paused = true)]
async fn an_empty_upload_has_a_checksum_and_a_length_too() {
    let (client, script) = client(&[(200, "")]);
    client.put("a", Bytes::new()).await.unwrap();
    let request = script.requests.lock().remove(0);
    for header in ["content-md5: 1B2M2Y8AsgTpgAmY7PhCfg==", "content-length: 0"] {
        assert!(request.contains(header), "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_works_only_without_its_checksum_is_read_back() {
    let (client, script) = client(&[(403, "SignatureDoesNotMatch"), (200, ""), (206, "")]);
    let put = client.put("a", "text".into()).await;
    assert!(matches!(put, Err(Error::Mismatch)), "{put:?}");
    assert!(!script.requests.lock()[1].contains("content-md5"));
}

#[tokio::test(start_paused = true)]
async fn a_key_without_permission_to_delete_is_no_error() {
    let (client, _) = client(&[(204, ""), (403, "AccessDenied"), (404, "NoSuchBucket")]);
    assert!(client.delete("a").await.unwrap());
    assert!(!client.delete("a").await.unwrap());
    assert!(client.delete("a").await.is_err());
}

#[test]
fn a_listing_is_read_in_any_namespace_and_never_ends_early() {
    let parse = |namespace: &str, rest: &str| {
        let object = "<Contents><Key>id/a+b%2Bc</Key><Size>7</Size></Contents>";
        let page = parse_listing(&format!(
            "<ListBucketResult xmlns='{namespace}'>{object}{rest}</ListBucketResult>"
        ))?;
        Some((page.objects, page.next))
    };
    let page =
        |key: &str, next: Option<&str>| Some((vec![(key.to_owned(), 7)], next.map(str::to_owned)));
    let token = "<NextContinuationToken>t</NextContinuationToken>";
    let amazon = "http://s3.amazonaws.com/doc/2006-03-01/";
    for namespace in [amazon, "http://doc.s3.amazonaws.com/2006-03-01", ""] {
        let encoded = format!("<EncodingType>url</EncodingType>{token}");
        assert_eq!(parse(namespace, &encoded), page("id/a b+c", Some("t")));
    }
    let last = format!("<IsTruncated>false</IsTruncated>{token}");
    assert_eq!(parse(amazon, &last), page("id/a+b%2Bc", None));
    assert_eq!(parse(amazon, "<IsTruncated>true</IsTruncated>"), None);
    assert!(parse_listing("<html/>").is_none());
}

#[test]
fn a_refusal_has_the_code_and_the_message_on_one_line() {
    let body = "<Error><Code>QuotaExceeded</Code><Message>It is\nfull</Message><StringToSign>x</StringToSign></Error>";
    let error = error_from_response(StatusCode::FORBIDDEN, body);
    assert_eq!(
        error.to_string(),
        "it returned 403 Forbidden: QuotaExceeded: It is full"
    );
}
