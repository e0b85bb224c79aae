//! A mock of a domain controller, after MS-ADTS. It answers anonymous searches, in small pages.

use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{SinkExt as _, StreamExt as _};
use ldap3_proto::{
    LdapCodec,
    control::LdapControl,
    proto::{
        LdapMsg, LdapOp, LdapPartialAttribute, LdapResult, LdapResultCode, LdapSearchRequest,
        LdapSearchResultEntry, LdapSearchScope,
    },
};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::codec::Framed;

use super::domain::{BASE, Domain};

const PAGE: usize = 7;

pub(super) struct Controller {
    pub(super) url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    host: &'static str,
    pub(super) entries: Vec<LdapSearchResultEntry>,
    /// Entries that replace the others when this many more pages of whole users have been sent.
    pub(super) next: Option<(usize, Vec<LdapSearchResultEntry>)>,
    /// Whether the controller closes every connection.
    pub(super) is_down: bool,
    pub(super) paging: Paging,
    /// Number of pages that were sent.
    pub(super) pages: usize,
    /// Number of open connections.
    pub(super) connections: usize,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Paging {
    #[default]
    Correct,
    /// Each request gets the first page.
    Repeats,
    /// Each request gets an empty page, and a cookie.
    Stalls,
}

impl Controller {
    pub(super) async fn start(host: &'static str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("ldap://{}", listener.local_addr().expect("an address"));
        let state = Arc::new(Mutex::new(State {
            host,
            ..State::default()
        }));
        let shared = Arc::clone(&state);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let state = Arc::clone(&shared);
                if state.lock().expect("not poisoned").is_down {
                    continue;
                }
                tokio::spawn(async move {
                    state.lock().expect("not poisoned").connections += 1;
                    let _ = talk(stream, &state).await;
                    state.lock().expect("not poisoned").connections -= 1;
                });
            }
        });
        Self { url, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("not poisoned")
    }

    pub(super) fn serve(&self, domain: &Domain) {
        self.state().entries = domain.to_entries();
    }
}

async fn talk(stream: TcpStream, state: &Mutex<State>) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let mut wire = Framed::new(stream, LdapCodec::default());
    while let Some(LdapMsg { msgid, op, ctrl }) = wire.next().await.transpose()? {
        let LdapOp::SearchRequest(request) = op else {
            break;
        };
        let start = match ctrl.first() {
            Some(LdapControl::SimplePagedResults { cookie, .. }) => {
                cookie.first().map_or(0, |start| *start)
            }
            _ => 0,
        };
        let (entries, cookie) = state
            .lock()
            .expect("not poisoned")
            .page(&request, start.into());
        for op in entries.into_iter().map(LdapOp::SearchResultEntry) {
            wire.feed(LdapMsg {
                msgid,
                op,
                ctrl: Vec::new(),
            })
            .await?;
        }
        let op = LdapOp::SearchResultDone(LdapResult {
            code: LdapResultCode::Success,
            matcheddn: String::new(),
            message: String::new(),
            referral: Vec::new(),
        });
        let ctrl = vec![LdapControl::SimplePagedResults { size: 0, cookie }];
        wire.send(LdapMsg { msgid, op, ctrl }).await?;
    }
    Ok(())
}

impl State {
    /// The entries from `start`, and the cookie for the next page.
    fn page(
        &mut self,
        request: &LdapSearchRequest,
        start: usize,
    ) -> (Vec<LdapSearchResultEntry>, Vec<u8>) {
        if request.base.is_empty() {
            let root = [
                ("defaultNamingContext", BASE),
                ("supportedCapabilities", "1.2.840.113556.1.4.800"),
                ("dnsHostName", self.host),
            ];
            return (
                vec![entry(
                    String::new(),
                    root.map(|(name, value)| (name, vec![value.to_owned()])),
                )],
                Vec::new(),
            );
        }
        self.pages += 1;
        let wants_groups = format!("{:?}", request.filter).contains("groupOfNames");
        let is_whole = request.attrs.iter().any(|name| name == "*");
        let mut found = self.entries.clone();
        found.retain(|entry| match request.scope {
            LdapSearchScope::Base => entry.dn == request.base,
            LdapSearchScope::OneLevel | LdapSearchScope::Subtree | LdapSearchScope::Children => {
                entry.attributes[0].vals.contains(&b"group".to_vec()) == wants_groups
            }
        });
        for entry in found.iter_mut().filter(|_| !is_whole) {
            let is_asked = |name: &str| {
                request
                    .attrs
                    .iter()
                    .any(|asked| asked.eq_ignore_ascii_case(name))
            };
            entry
                .attributes
                .retain(|attribute| is_asked(&attribute.atype));
        }
        if let Some((pages, _)) = self.next.as_mut().filter(|_| is_whole && !wants_groups) {
            *pages -= 1;
        }
        if let Some((_, entries)) = self.next.take_if(|(pages, _)| *pages == 0) {
            self.entries = entries;
        }
        let page = |start: usize| found.iter().skip(start).take(PAGE).cloned().collect();
        let next = u8::try_from(start + PAGE).expect("the domain is small");
        match self.paging {
            Paging::Correct if found.len() <= next.into() => (page(start), Vec::new()),
            Paging::Correct => (page(start), vec![next]),
            Paging::Repeats => (page(0), vec![0]),
            Paging::Stalls => (Vec::new(), vec![0]),
        }
    }
}

pub(super) fn entry<'a>(
    dn: String,
    attributes: impl IntoIterator<Item = (&'a str, Vec<String>)>,
) -> LdapSearchResultEntry {
    let attributes = attributes
        .into_iter()
        .filter(|(_, values)| !values.is_empty());
    let attributes = attributes.map(|(name, values)| LdapPartialAttribute {
        atype: name.to_owned(),
        vals: values.into_iter().map(String::into_bytes).collect(),
    });
    LdapSearchResultEntry {
        dn,
        attributes: attributes.collect(),
    }
}
