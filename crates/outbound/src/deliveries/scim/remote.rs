//! The requests to a SCIM server (RFC 7644), in the forms that servers have in common.

use std::collections::BTreeSet;

use http::{Method, Request, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorid_directory::{
    DirectoryObject, ObjectId, SCIM_ADOPTS, SCIM_DELETES,
    delivery::{Person, Wanted},
};
use quorid_runtime::http_client::{Client, Error, Session};
use quorid_service::deliveries::Target;
use serde_json::{Value, json};

use crate::deliveries::failure::Failure;

const MEDIA_TYPE: &str = "application/scim+json";
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// Maximum length of an id of the receiver, in bytes. Ids are stored.
const ID_BYTES_MAX: usize = 256;
/// Maximum number of resources of one object that are looked at.
const DUPLICATES_MAX: usize = 8;

/// A receiver's SCIM server.
pub(super) struct Remote {
    session: Session,
    target: Target,
    pub(super) adopts: bool,
    pub(super) deletes: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    User,
    Group,
}

/// A user at the receiver. A search for groups returns this type too.
pub(super) struct User {
    pub(super) id: String,
    pub(super) external_id: String,
    pub(super) is_active: bool,
    resource: Value,
}

pub(super) struct Group {
    pub(super) name: String,
    /// Ids of the members. Some servers never show them.
    pub(super) members: BTreeSet<String>,
}

/// The result of the search for an object.
#[derive(Default)]
pub(super) struct Found {
    /// Ids of the resources with the object's id as `externalId`. A late request may have made a second one.
    pub(super) own: Vec<String>,
    /// If there are none: a resource with the object's name, where that matters.
    pub(super) namesake: Option<User>,
}

impl Kind {
    fn path(self) -> &'static str {
        match self {
            Self::User => "/Users",
            Self::Group => "/Groups",
        }
    }

    fn name_attribute(self) -> &'static str {
        match self {
            Self::User => "userName",
            Self::Group => "displayName",
        }
    }

    fn location(self, id: &str) -> String {
        format!("{}/{}", self.path(), utf8_percent_encode(id, RESERVED))
    }
}

impl Remote {
    pub(super) fn new(client: &Client, target: Target) -> Self {
        Self {
            session: client.session(),
            target,
            adopts: false,
            deletes: false,
        }
    }

    pub(super) fn with_options_of(self, app: &DirectoryObject) -> Self {
        Self {
            adopts: app.text(SCIM_ADOPTS) == "true",
            deletes: app.text(SCIM_DELETES) == "true",
            ..self
        }
    }

    /// Searches for a user that nobody has.
    pub(super) async fn test(&mut self) -> Result<(), Failure> {
        self.search(
            Kind::User,
            "userName",
            &ObjectId::from_bytes([0; 16]).to_string(),
        )
        .await
        .map(drop)
    }

    pub(super) async fn find(
        &mut self,
        kind: Kind,
        object: ObjectId,
        wanted: &Wanted,
    ) -> Result<Found, Failure> {
        let id = object.to_string();
        let (mut candidates, lacks_filter) = match self.search(kind, "externalId", &id).await {
            Ok(found) => (found, false),
            Err(failure) if failure.is_of_object && !name(wanted).is_empty() => (Vec::new(), true),
            Err(failure) => return Err(failure),
        };
        let needs_name = self.adopts || lacks_filter || matches!(wanted, Wanted::Inactive(_));
        if candidates.is_empty() && needs_name && !name(wanted).is_empty() {
            candidates = self
                .search(kind, kind.name_attribute(), name(wanted))
                .await?;
        }
        let (own, mut others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|it| it.external_id == id);
        Ok(Found {
            namesake: others.pop().filter(|_| own.is_empty()),
            own: own
                .into_iter()
                .map(|it| it.id)
                .take(DUPLICATES_MAX)
                .collect(),
        })
    }

    /// Gives the first of these resources the wanted state, or creates one, and deactivates the other users. `id` gets
    /// the id of the one that stays.
    pub(super) async fn converge(
        &mut self,
        kind: Kind,
        ids: &[String],
        object: ObjectId,
        wanted: &Wanted,
        id: &mut String,
    ) -> Result<(), Failure> {
        let mut kept = None;
        for candidate in ids {
            let state = match (kept, wanted) {
                (None, _) | (_, Wanted::Gone) => wanted,
                (Some(_), _) if kind == Kind::User => &Wanted::Inactive(String::new()),
                (Some(_), _) => continue,
            };
            match self.write(kind, candidate, object, state).await {
                Ok(()) => id.clone_from(kept.get_or_insert(candidate)),
                Err(failure) if failure.is(StatusCode::NOT_FOUND) => {}
                Err(failure) => return Err(failure),
            }
        }
        if kept.is_none() {
            *id = self.create(kind, object, wanted).await?;
        }
        Ok(())
    }

    /// Returns the id of the new resource, or an empty one if nothing is wanted.
    async fn create(
        &mut self,
        kind: Kind,
        object: ObjectId,
        wanted: &Wanted,
    ) -> Result<String, Failure> {
        let resource = match wanted {
            Wanted::Person(person) => user(object, person),
            Wanted::Group(name) => json!({
                "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"],
                "externalId": object.to_string(),
                "displayName": name,
            }),
            Wanted::Inactive(_) | Wanted::Gone | Wanted::Member(..) | Wanted::NoMember => {
                return Ok(String::new());
            }
        };
        match self
            .request(Method::POST, kind.path(), Some(resource))
            .await
        {
            Ok(created) => User::of(created)
                .map(|it| it.id)
                .ok_or_else(|| no_scim("has no usable id")),
            Err(mut failure) if failure.is(StatusCode::CONFLICT) => {
                failure.text += if self.adopts {
                    "; what is inactive there or somebody else's is not adopted, so rename or delete it there"
                } else {
                    "; to take over what has this name there, set scim_adopts"
                };
                Err(failure)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Changes an existing user or group.
    pub(super) async fn write(
        &mut self,
        kind: Kind,
        id: &str,
        object: ObjectId,
        wanted: &Wanted,
    ) -> Result<(), Failure> {
        let (path, replace) = (
            kind.location(id),
            |path, value: Value| json!({"op": "replace", "path": path, "value": value}),
        );
        match wanted {
            Wanted::Person(person) => {
                let mut resource = user(object, person);
                resource["id"] = id.into();
                self.request(Method::PUT, &path, Some(resource))
                    .await
                    .map(drop)
            }
            // `PUT` would remove the members.
            Wanted::Group(name) => {
                let operations = vec![
                    replace("displayName", name.as_str().into()),
                    replace("externalId", object.to_string().into()),
                ];
                self.patch_group(&path, operations).await
            }
            Wanted::Gone if self.deletes => {
                self.request(Method::DELETE, &path, None).await.map(drop)
            }
            Wanted::Inactive(_) | Wanted::Gone | Wanted::Member(..) | Wanted::NoMember => {
                let changed = self
                    .request(
                        Method::PATCH,
                        &path,
                        Some(patch(vec![replace("active", false.into())])),
                    )
                    .await?;
                if changed["active"] == true {
                    return Err(Failure::of_object(
                        "it accepts the deactivation, but shows the user as active",
                    ));
                }
                Ok(())
            }
        }
    }

    /// Adds users to a group, or removes them. It is no error if a single one is already as wanted.
    pub(super) async fn change_members(
        &mut self,
        group: &str,
        is_added: bool,
        users: &[&str],
    ) -> Result<(), Failure> {
        let operations = if is_added {
            let members = Vec::from_iter(users.iter().map(|id| json!({"value": id})));
            vec![json!({"op": "add", "path": "members", "value": members})]
        } else {
            // With a list of values instead, a server that follows the RFC would remove all members.
            users.iter().map(|id| json!({"op": "remove", "path": format!("members[value eq {}]", json!(id))})).collect()
        };
        let Err(mut failure) = self
            .patch_group(&Kind::Group.location(group), operations)
            .await
        else {
            return Ok(());
        };
        let is_missing = failure.is(StatusCode::NOT_FOUND);
        failure.is_of_object |= is_missing;
        let is_done = if is_added {
            failure.is(StatusCode::CONFLICT)
        } else {
            is_missing || failure.has_no_target
        };
        if is_done && users.len() == 1 {
            Ok(())
        } else {
            Err(failure)
        }
    }

    /// The answer may have all members, and so be too large to read.
    async fn patch_group(&mut self, path: &str, operations: Vec<Value>) -> Result<(), Failure> {
        match self
            .exchange(Method::PATCH, path, Some(patch(operations)))
            .await?
        {
            Err(Error::TooLarge) => Ok(()),
            body => parse(body).map(drop),
        }
    }

    /// A page of all users from this position on, which counts from 1, and the number of all.
    pub(super) async fn users(&mut self, start: u64) -> Result<(Vec<User>, u64), Failure> {
        self.list(&format!("/Users?startIndex={start}&count=100"))
            .await
    }

    pub(super) async fn group(&mut self, id: &str) -> Result<Group, Failure> {
        let group = match self
            .exchange(Method::GET, &Kind::Group.location(id), None)
            .await?
        {
            Err(error @ Error::TooLarge) => return Err(Failure::of_object(error.to_string())),
            body => parse(body)?,
        };
        let members = group["members"].as_array().into_iter().flatten();
        Ok(Group {
            name: text(&group["displayName"]),
            members: members.map(|it| text(&it["value"])).collect(),
        })
    }

    /// The result has only resources with the value, because some servers ignore a filter that they do not know.
    async fn search(
        &mut self,
        kind: Kind,
        attribute: &str,
        value: &str,
    ) -> Result<Vec<User>, Failure> {
        let filter = format!("{attribute} eq {}", json!(value));
        let excluded = if kind == Kind::Group {
            "&excludedAttributes=members"
        } else {
            ""
        };
        let path = format!(
            "{}?filter={}{excluded}",
            kind.path(),
            utf8_percent_encode(&filter, RESERVED)
        );
        let (mut found, _) = self.list(&path).await?;
        found.retain(|it| text(&it.resource[attribute]).to_lowercase() == value.to_lowercase());
        Ok(found)
    }

    async fn list(&mut self, path: &str) -> Result<(Vec<User>, u64), Failure> {
        let mut list = self.request(Method::GET, path, None).await?;
        let total = list["totalResults"]
            .as_u64()
            .ok_or_else(|| no_scim("has no totalResults"))?;
        let resources = list["Resources"]
            .as_array_mut()
            .map(std::mem::take)
            .unwrap_or_default();
        Ok((resources.into_iter().filter_map(User::of).collect(), total))
    }

    async fn request(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, Failure> {
        parse(self.exchange(method, path, body).await?)
    }

    async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Result<Vec<u8>, Error>, Failure> {
        let token = self.target.secrets[0].0.as_str();
        let mut head = Request::builder()
            .method(method)
            .uri(format!(
                "{}{path}",
                self.target.address.trim_end_matches('/')
            ))
            .header(header::AUTHORIZATION, format!("Bearer {token}"))
            .header(header::ACCEPT, MEDIA_TYPE)
            .header(header::USER_AGENT, "quorid");
        if body.is_some() {
            head = head.header(header::CONTENT_TYPE, MEDIA_TYPE);
        }
        let sent = self
            .session
            .send(
                head,
                body.map(|it| it.to_string()).unwrap_or_default().into(),
            )
            .await;
        Ok(Failure::check(sent, token)?.body)
    }
}

impl User {
    fn of(resource: Value) -> Option<Self> {
        let id = Some(text(&resource["id"])).filter(|it| (1..=ID_BYTES_MAX).contains(&it.len()))?;
        let is_active = !text(&resource["active"]).eq_ignore_ascii_case("false");
        Some(Self {
            id,
            external_id: text(&resource["externalId"]),
            is_active,
            resource,
        })
    }

    /// Attributes that the receiver does not show are taken as equal, because it may not keep them.
    pub(super) fn differs_from(&self, person: &Person) -> bool {
        let sent = [
            ("/userName", &person.user_name),
            ("/displayName", &person.display_name),
            ("/name/givenName", &person.given_name),
            ("/name/familyName", &person.family_name),
            ("/emails/0/value", &person.mail),
            ("/title", &person.title),
        ];
        let differs = |(pointer, sent): &(&str, &String)| {
            let shown = self.resource.pointer(pointer).map(text).unwrap_or_default();
            !shown.is_empty() && !sent.is_empty() && shown.to_lowercase() != sent.to_lowercase()
        };
        !self.is_active || sent.iter().any(differs)
    }
}

/// An answer without a body is `null`. A login page that answers everything with 200 must not count as a confirmation.
fn parse(body: Result<Vec<u8>, Error>) -> Result<Value, Failure> {
    let body = body.map_err(|error| Failure::of_receiver(error.to_string()))?;
    if body.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_slice(&body)
        .ok()
        .filter(Value::is_object)
        .ok_or_else(|| no_scim("is no JSON object"))
}

fn no_scim(what: &str) -> Failure {
    Failure::of_receiver(format!(
        "its answer {what}; check that the address is the base URL of SCIM"
    ))
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

fn name(wanted: &Wanted) -> &str {
    match wanted {
        Wanted::Person(person) => &person.user_name,
        Wanted::Inactive(name) | Wanted::Group(name) => name,
        Wanted::Gone | Wanted::Member(..) | Wanted::NoMember => "",
    }
}

fn patch(operations: Vec<Value>) -> Value {
    json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations})
}

fn user(id: ObjectId, person: &Person) -> Value {
    let mut user = json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"],
        "externalId": id.to_string(),
        "userName": person.user_name,
        "displayName": person.display_name,
        "name": {"formatted": person.display_name},
        "active": true,
    });
    for (name, value) in [
        ("givenName", &person.given_name),
        ("familyName", &person.family_name),
    ] {
        if !value.is_empty() {
            user["name"][name] = value.as_str().into();
        }
    }
    for (name, value) in [
        ("title", &person.title),
        ("preferredLanguage", &person.language),
        ("timezone", &person.zone),
    ] {
        if !value.is_empty() {
            user[name] = value.as_str().into();
        }
    }
    if !person.mail.is_empty() {
        user["emails"] = json!([{"value": person.mail, "type": "work", "primary": true}]);
    }
    user
}
