//! A simulated S3 bucket, with the requests that small backups need.

use std::{
    collections::BTreeMap,
    fs, io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use turmoil::net::{TcpListener, TcpStream};

use crate::{
    http::{self, SimHttpMessage},
    seams::true_time_ms,
};

pub(super) const HOST: &str = "s3";
pub(super) const URL: &str = "http://s3:80/backups";
/// Ending of the object that makes a backup count.
const MARK: &str = ".checked";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Health {
    #[default]
    Well,
    /// Rejects every request.
    Down,
    /// Executes requests, and then reports an error.
    LosesAnswers,
    Hangs,
}

/// Clones share the content.
#[derive(Clone, Default)]
pub(super) struct Bucket(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    objects: BTreeMap<String, Vec<u8>>,
    health: Health,
    /// True time at which the last backup was completed.
    last_backup_ms: u64,
}

impl Bucket {
    pub(super) async fn serve(self) -> turmoil::Result {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let (stream, _) = listener.accept().await?;
            tokio::spawn(self.clone().answer(stream));
        }
    }

    pub(super) fn set_health(&self, health: Health) {
        self.lock().health = health;
    }

    pub(super) fn last_backup_ms(&self) -> u64 {
        self.lock().last_backup_ms
    }

    /// Writes the segments and the completed backups to a directory.
    pub(super) fn copy_to(&self, directory: &Path) -> io::Result<()> {
        let objects = &self.lock().objects;
        for (key, content) in objects {
            if key.starts_with("log/") || objects.contains_key(&format!("{key}{MARK}")) {
                let path = directory.join(key);
                fs::create_dir_all(path.parent().unwrap_or(directory))?;
                fs::write(path, content)?;
            }
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn answer(self, mut stream: TcpStream) -> io::Result<()> {
        let request = http::receive(&mut stream).await?;
        let unavailable = ("503 Service Unavailable", Vec::new());
        let health = self.lock().health;
        let (status, body) = match health {
            Health::Well => self.lock().execute(&request),
            Health::Down => unavailable,
            Health::LosesAnswers if request.method_and_path().0 == "GET" => {
                self.lock().execute(&request)
            }
            Health::LosesAnswers => {
                self.lock().execute(&request);
                unavailable
            }
            // It ends when the client gives up.
            Health::Hangs => return http::receive(&mut stream).await.map(drop),
        };
        http::respond(stream, status, body).await
    }
}

impl Content {
    fn execute(&mut self, request: &SimHttpMessage) -> (&'static str, Vec<u8>) {
        let (method, target) = request.method_and_path();
        let target = target.replace("%2F", "/");
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let key = path.trim_start_matches("/backups").trim_start_matches('/');
        let body = match method {
            "GET" if key.is_empty() => self.list(query).into_bytes(),
            // Every object is smaller than one range.
            "GET" => match self.objects.get(key) {
                Some(content) => content.clone(),
                None => {
                    let missing = "<Error><Code>NoSuchKey</Code></Error>";
                    return ("404 Not Found", missing.into());
                }
            },
            "PUT" => {
                if key.ends_with(MARK) {
                    self.last_backup_ms = true_time_ms();
                }
                self.objects.insert(key.to_owned(), request.bytes.clone());
                Vec::new()
            }
            "DELETE" => {
                self.objects.remove(key);
                Vec::new()
            }
            _ => return ("501 Not Implemented", Vec::new()),
        };
        ("200 OK", body)
    }

    fn list(&self, query: &str) -> String {
        let parameter = |name| {
            let mut pairs = query.split('&');
            pairs.find_map(|pair| pair.strip_prefix(name)).unwrap_or("")
        };
        let objects = self.objects.iter().filter(|(key, _)| {
            key.starts_with(parameter("prefix=")) && key.as_str() > parameter("start-after=")
        });
        let contents: Vec<_> = objects
            .map(|(key, content)| {
                let size = content.len();
                format!("<Contents><Key>{key}</Key><Size>{size}</Size></Contents>")
            })
            .collect();
        format!("<ListBucketResult>{}</ListBucketResult>", contents.concat())
    }
}
