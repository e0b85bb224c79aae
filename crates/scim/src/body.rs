//! Bodies of SCIM responses with resources. The members of groups are read in steps while the body
//! is sent, so a large group neither uses more memory nor delays other clients.

use std::collections::VecDeque;

use axum::body::Body;
use futures_util::{StreamExt as _, stream};
use quorid_directory::{GroupMembership, ObjectId};
use quorid_service::{Reader, ServiceError};
use serde::Serialize;

use super::resource::{ScimResource, type_of};

/// Number of members that are read in one step.
const STEP_MEMBERS: usize = 250;
/// A body up to this size is sent in one piece, with its length.
const WHOLE_BYTES_MAX: usize = 256 << 10;

/// The JSON of a response, with gaps for lists of members.
pub(super) struct ScimBodyWriter {
    reader: Reader,
    /// URL of the SCIM service.
    base: String,
    parts: VecDeque<ScimBodyPart>,
}

enum ScimBodyPart {
    Text(Vec<u8>),
    Members {
        group: ObjectId,
        /// The last membership that was read.
        after: Option<GroupMembership>,
        /// Whether no member has been written yet, so that the next needs no comma before it.
        is_first: bool,
    },
}

#[derive(Serialize)]
struct ScimGroupMember {
    value: String,
    #[serde(rename = "$ref")]
    location: String,
    #[serde(rename = "type")]
    kind: &'static str,
}

impl ScimBodyWriter {
    pub(super) fn new(reader: &Reader, base: &str) -> Self {
        Self {
            reader: reader.clone(),
            base: base.to_owned(),
            parts: VecDeque::new(),
        }
    }

    pub(super) fn push_resource(&mut self, resource: &ScimResource) {
        let Some(group) = resource.members_of else {
            return self.push_text(&to_json(resource));
        };
        self.push_with_list(resource, "members", |body| {
            body.parts.push_back(ScimBodyPart::Members {
                group,
                after: None,
                is_first: true,
            });
        });
    }

    /// Adds a list response: its fields, and its resources after them.
    pub(super) fn push_list(&mut self, fields: &impl Serialize, resources: &[ScimResource]) {
        self.push_with_list(fields, "Resources", |body| {
            for (index, resource) in resources.iter().enumerate() {
                body.push_text(if index == 0 { b"" } else { b"," });
                body.push_resource(resource);
            }
        });
    }

    /// Adds a non-empty object with an additional list field. `push_items` adds the list's items.
    fn push_with_list(
        &mut self,
        object: &impl Serialize,
        name: &str,
        push_items: impl FnOnce(&mut Self),
    ) {
        let mut text = to_json(object);
        // Reopen the object by removing its closing brace.
        assert_eq!(text.pop(), Some(b'}'));
        self.push_text(&text);
        self.push_text(format!(",\"{name}\":[").as_bytes());
        push_items(self);
        self.push_text(b"]}");
    }

    fn push_text(&mut self, text: &[u8]) {
        match self.parts.back_mut() {
            Some(ScimBodyPart::Text(last)) => last.extend(text),
            Some(ScimBodyPart::Members { .. }) | None => {
                self.parts.push_back(ScimBodyPart::Text(text.to_vec()));
            }
        }
    }

    /// Returns the body. Its beginning is built at once, and the rest, if any, is streamed. An
    /// error in the streamed part closes the connection, because the status has already been sent.
    pub(super) async fn finish(mut self) -> Result<Body, ServiceError> {
        let mut beginning = Vec::new();
        while beginning.len() < WHOLE_BYTES_MAX && !self.parts.is_empty() {
            self.write_next(&mut beginning).await?;
        }
        if self.parts.is_empty() {
            return Ok(Body::from(beginning));
        }
        let rest = stream::try_unfold(self, async |mut body| {
            let mut piece = Vec::new();
            while piece.is_empty() && !body.parts.is_empty() {
                body.write_next(&mut piece).await?;
            }
            Ok::<_, ServiceError>((!piece.is_empty()).then_some((piece, body)))
        });
        Ok(Body::from_stream(stream::iter([Ok(beginning)]).chain(rest)))
    }

    /// Writes the next text, or one step of the next members.
    async fn write_next(&mut self, output: &mut Vec<u8>) -> Result<(), ServiceError> {
        let (group, after, mut is_first) = match self.parts.pop_front() {
            Some(ScimBodyPart::Members {
                group,
                after,
                is_first,
            }) => (group, after, is_first),
            Some(ScimBodyPart::Text(text)) => {
                output.extend(text);
                return Ok(());
            }
            None => return Ok(()),
        };
        self.reader.wait_for_turn().await;
        let step = self
            .reader
            .members_step(&group, after.as_ref(), STEP_MEMBERS)?;
        for GroupMembership { kind, member, .. } in &step.members {
            let Some(resource_type) = type_of(*kind) else {
                continue;
            };
            if !std::mem::take(&mut is_first) {
                output.push(b',');
            }
            output.extend(to_json(&ScimGroupMember {
                value: member.to_string(),
                location: resource_type.location(&self.base, member),
                kind: resource_type.name(),
            }));
        }
        if step.next.is_some() {
            self.parts.push_front(ScimBodyPart::Members {
                group,
                after: step.next,
                is_first,
            });
        }
        Ok(())
    }
}

pub(super) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("names are text, and nothing else can fail")
}
