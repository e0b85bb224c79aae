//! Dry runs: what a target would get next. They compare the directory with the stored copies, and
//! send nothing.
//!
//! A *copy* is the stored record of what a SCIM target has of a user, group or membership. A
//! *namesake* is an active account at the target that has a local user's name or email address, but
//! that Quorid does not manage.

use std::str::FromStr;

use quorid_directory::{
    ObjectId, ObjectSelector, Revision, SCIM_DELETES,
    events::EventId,
    provisioning::{CopyState, DesiredState, Protocol, Step, TargetId},
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_storage::Fault;

use super::{Deliveries, Error, Pending, TargetView, WebhookBacklog, no_target};
use crate::{AtRevision, Caller, model::objects::or_rejected};

/// Number of objects that are compared before other searches get a turn.
const BATCH_SIZE: usize = 64;
/// Maximum number of batches for one page.
const BATCHES_MAX: usize = 200;
/// Soft limit of the intentions on one page.
const PAGE_SIZE: usize = 100;

/// One page of a dry run. It may be empty although more follow.
#[derive(Debug, Default)]
pub struct Preview {
    /// The requests that would be sent.
    pub intentions: Vec<Intention>,
    /// Position after which the next page begins; empty on the last page.
    pub next: String,
}

/// A pending delivery to a target.
#[derive(Debug)]
pub struct Intention {
    /// `create`, `update`, `deactivate`, `delete`, `create_group`, `update_group`, `add_member`,
    /// `remove_member`, and for webhooks `send` or `gap`. In the list of namesakes, it is `exists`.
    pub action: &'static str,
    /// Name of the user or group, or the type of an event.
    pub name: String,
    /// Name of a membership's group, the revision or event id of a webhook, or the target's id of a
    /// namesake.
    pub detail: String,
}

impl Deliveries<'_> {
    /// Returns a page of what a target would get. `after` is the end of the previous page, or
    /// empty. With `lists_namesakes`, the page instead lists the local users who have an active
    /// account at the target that Quorid does not manage.
    pub async fn preview(
        self,
        caller: &Caller,
        (app, protocol): (&ObjectSelector, Protocol),
        after: &str,
        lists_namesakes: bool,
    ) -> Result<AtRevision<Preview>, Error> {
        let id = {
            let what = "reading the provisioning status";
            let view = self.service.read_as_admin(caller, what).await?;
            let app = or_rejected(&view, view.find(app)?)?.id;
            TargetId { app, protocol }
        };
        let view = self.view(id)?.ok_or_else(|| no_target(protocol))?;
        let preview = match protocol {
            Protocol::Scim => {
                let after = parse_page_token(after)?;
                view.preview_scim(caller, after, lists_namesakes).await?
            }
            Protocol::Webhook if lists_namesakes => Preview::default(),
            Protocol::Webhook => view.preview_webhooks(after)?,
        };
        Ok(AtRevision::read_from(&view.view, preview)?)
    }
}

/// Parses [`Preview::next`]: an object id for a SCIM target, and a revision for webhooks. `None`
/// for an empty token, which asks for the first page.
fn parse_page_token<T: FromStr>(token: &str) -> Result<Option<T>, Error> {
    if token.is_empty() {
        return Ok(None);
    }
    let invalid = |_| Error::Invalid("the page token does not belong to this list".to_owned());
    token.parse().map(Some).map_err(invalid)
}

impl TargetView {
    async fn preview_scim(
        &self,
        caller: &Caller,
        mut after: Option<ObjectId>,
        lists_namesakes: bool,
    ) -> Result<Preview, Fault> {
        let mut preview = Preview::default();
        for _ in 0..BATCHES_MAX {
            turn(&SEARCHES, caller.source()).await;
            // Namesakes are recorded in copies, so objects without a copy have none.
            let includes_uncopied = !lists_namesakes;
            let ids = self.objects(includes_uncopied, after, BATCH_SIZE)?;
            after = ids.last().copied();
            preview.intentions.extend(if lists_namesakes {
                self.namesakes(&ids)?
            } else {
                self.intentions(&ids)?
            });
            if after.is_none() || preview.intentions.len() >= PAGE_SIZE {
                break;
            }
        }
        preview.next = after.map(|last| last.to_string()).unwrap_or_default();
        Ok(preview)
    }

    fn intentions(&self, ids: &[ObjectId]) -> Result<Vec<Intention>, Fault> {
        let mut intentions = Vec::new();
        let plans = self
            .plans(ids)?
            .into_iter()
            // Omit users who have left and were never sent to the target.
            .filter(|plan| !plan.is_for_checklist);
        for step in plans.flat_map(|plan| plan.steps) {
            if let Some(action) = self.action(&step) {
                let group = step.item.group.map(|group| self.name(&group)).transpose()?;
                intentions.push(Intention {
                    action,
                    name: self.name(&step.item.object)?,
                    detail: group.unwrap_or_default(),
                });
            }
        }
        Ok(intentions)
    }

    fn namesakes(&self, ids: &[ObjectId]) -> Result<Vec<Intention>, Fault> {
        let mut namesakes = Vec::new();
        for id in ids {
            if let Some(copy) = self.copy(id)?.filter(|copy| !copy.namesake.is_empty()) {
                namesakes.push(Intention {
                    action: "exists",
                    name: self.name(id)?,
                    detail: copy.namesake,
                });
            }
        }
        Ok(namesakes)
    }

    /// The [`Intention::action`] of a step; `None` if it would send nothing.
    fn action(&self, step: &Step) -> Option<&'static str> {
        // The copy, if the object exists at the target: only then has the target given it an id.
        let existing = step.copy.as_ref().filter(|copy| !copy.id.is_empty());
        match step.desired_state {
            DesiredState::Purged if self.app.is_set(SCIM_DELETES) => existing.map(|_| "delete"),
            DesiredState::Purged => existing
                .is_some_and(|copy| !copy.is_group && copy.state != CopyState::Inactive)
                .then_some("deactivate"),
            DesiredState::Unmanaged => None,
            _ if step.is_confirmed() => None,
            DesiredState::User(_) if existing.is_some() => Some("update"),
            DesiredState::User(_) => Some("create"),
            DesiredState::Group(_) if existing.is_some() => Some("update_group"),
            DesiredState::Group(_) => Some("create_group"),
            DesiredState::Inactive { .. } => Some("deactivate"),
            DesiredState::Member(..) => Some("add_member"),
            DesiredState::NoMember => Some("remove_member"),
        }
    }

    fn preview_webhooks(&self, after: &str) -> Result<Preview, Error> {
        let mut progress = self.target.progress.clone();
        if let Ok(id) = after.parse::<EventId>() {
            // A change precedes the events of its revision.
            progress.cursor = progress.cursor.max(id.revision);
            progress.pass_events(id);
        } else if let Some(revision) = parse_page_token(after)?.map(Revision) {
            progress.cursor = revision;
            progress.pass_events_before(revision);
        }
        let mut preview = Preview::default();
        match self.webhook_backlog(&progress, PAGE_SIZE)? {
            WebhookBacklog::Pending(pending) => {
                preview.intentions.extend(pending.iter().map(intention));
                // `detail` is the position, so the next page continues after the last one.
                if let Some(last) = preview.intentions.last() {
                    preview.next.clone_from(&last.detail);
                }
            }
            WebhookBacklog::Searching(read_until) => preview.next = read_until.to_string(),
            WebhookBacklog::Empty(_) => {}
        }
        Ok(preview)
    }
}

fn intention(pending: &Pending) -> Intention {
    let (action, name, detail) = match pending {
        Pending::Change(revision, record) => {
            let name = record.object().map_or("", |change| &change.name);
            ("send", name, revision.to_string())
        }
        Pending::LostChanges(floor) => ("gap", "", floor.to_string()),
        Pending::Event(event) => ("send", event.event.kind.as_str(), event.id.to_string()),
        Pending::LostEvents(gap) => ("gap", "", gap.id.to_string()),
    };
    Intention {
        action,
        name: name.to_owned(),
        detail,
    }
}
