//! Changes a user or a group. The forms of the request are tried in turn until the target shows the
//! result.
//!
//! Targets support different parts of SCIM, and some accept a request but ignore it. A *form* is
//! one way to express the same edits: one of three kinds of `PATCH`, or a `PUT`. A set of
//! attributes is a `u32` with one bit for each.

use http::{Method, StatusCode};
use quorid_directory::provisioning::{Feature, Features};
use serde_json::{Map, Value, json};

use super::{
    identity::bits,
    members::unsafe_put_error,
    remote::{Kind, Remote},
    resource::{Attribute, Edit, FOREIGN_MEMBERS, Resource, compose, edits},
    search::{Filter, Lookup},
};
use crate::provisioning::failure::{Blame, Failure};

/// A way to send edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// A `PATCH` with an operation for each attribute.
    Paths,
    /// A `PATCH` with one operation, whose value has all attributes.
    Pathless,
    /// A `PUT` of what was read, with the edits.
    Put,
    /// A separate `PATCH` for each attribute, for a target that rejects a whole request if it does
    /// not know one of them.
    Singly,
}

/// The change of one resource.
pub(super) struct Update<'a> {
    pub(super) kind: Kind,
    pub(super) id: &'a str,
    /// The resource before the change; `None` if it cannot be read.
    pub(super) current: Option<Resource>,
    /// All values that it should have.
    pub(super) values: &'a [Edit],
    /// The attributes whose values at the target Quorid does not manage.
    pub(super) unmanaged_bits: u32,
    /// Searches that find it after the change.
    pub(super) filters: &'a [Filter<'a>],
}

/// What the forms tried so far have achieved for one [`Update`].
#[derive(Default)]
struct Attempts {
    /// The edits that the target does not show yet.
    remaining: Vec<Edit>,
    /// The features of the forms that the target has rejected, or accepted but ignored.
    refused_features: Vec<Feature>,
    /// The rejection to report: the first one that is not a 405, if there is one.
    failure: Option<Failure>,
    was_any_accepted: bool,
}

impl Attempts {
    /// Whether the earlier attempts show that `form` cannot help.
    fn rules_out(&self, form: Form, update: &Update<'_>) -> bool {
        // Separate requests per attribute only help if the combined request was rejected.
        if form == Form::Singly && self.failure.is_none() {
            return true;
        }
        // After an accepted request, only a `PUT` is worth trying for attributes for which the
        // target shows no value at all.
        let needs_change = |edit: &Edit| update.is_contradicted(edit) || sets_active(edit);
        let has_only_unshown_edits = self.was_any_accepted
            && update.current.is_some()
            && !self.remaining.iter().any(needs_change);
        let is_patch_refused = self.refused_features.contains(&Feature::Patch);
        form != Form::Put && (has_only_unshown_edits || is_patch_refused)
    }

    /// Records that the target has rejected `form`, which needs `feature`.
    fn note_rejection(&mut self, form: Form, feature: Feature, failure: Failure) {
        let is_405 = |failure: &Failure| failure.is(StatusCode::METHOD_NOT_ALLOWED);
        if is_405(&failure) && form != Form::Put {
            self.refused_features.push(Feature::Patch);
        } else {
            self.refused_features.push(feature);
        }
        // A rejection of the content is more informative than an unsupported method.
        if self.failure.as_ref().is_none_or(is_405) {
            self.failure = Some(failure);
        }
    }
}

impl Update<'_> {
    fn deactivates(&self) -> bool {
        self.values == [Attribute::Active.to(false)]
    }

    /// Whether the resource, as it was last read, has another value than an edit has set.
    fn is_contradicted(&self, edit: &Edit) -> bool {
        self.current
            .as_ref()
            .is_some_and(|current| current.contradicts(edit))
    }

    /// Decides the result of [`Remote::update`] after the last form was tried.
    fn conclude(&self, all_edits: &[Edit], attempts: Attempts) -> Result<u32, Failure> {
        // Many targets do not store `externalId`, so that alone is not a failure.
        if all_edits
            .iter()
            .all(|edit| edit.attribute == Attribute::ExternalId)
        {
            return Ok(0);
        }
        let remaining = &attempts.remaining;
        let has_wrong_state = remaining.iter().any(sets_active);
        let unchanged = bits(remaining.iter().filter(|edit| self.is_contradicted(edit)));
        match attempts.failure {
            Some(failure) if !attempts.was_any_accepted || has_wrong_state => Err(failure),
            // The server may have failed temporarily on the only form that works, so retry.
            Some(failure) if !failure.is_refusal() && unchanged != 0 => Err(failure),
            _ if has_wrong_state && self.deactivates() => Err(Failure::object(
                "it accepts the deactivation, but shows the user as active",
            )),
            _ if has_wrong_state => Err(Failure::object(
                "it accepts the activation, but shows the user as inactive",
            )),
            _ => Ok(unchanged),
        }
    }

    /// The whole resource with the edits. If it could not be read, it is built from `values`.
    fn full_resource(&self, edits: &[Edit]) -> Value {
        if let Some(current) = &self.current {
            return current.edited(self.kind, edits);
        }
        let mut resource = compose(self.kind, self.values);
        resource["id"] = self.id.into();
        // The values of a deactivation have only `active`, so the required `userName` is taken from
        // the filters.
        let is_by_name = |filter: &&Filter<'_>| matches!(filter, Filter::Name(_));
        if self.deactivates()
            && let Some(Filter::Name(name)) = self.filters.iter().find(is_by_name)
        {
            resource["userName"] = (*name).into();
        }
        resource
    }

    /// The feature that a form needs. If the target seems not to support it, the form is tried
    /// last.
    fn feature(&self, form: Form, edits: &[Edit]) -> Feature {
        match (form, self.kind) {
            (Form::Paths, Kind::Group) => Feature::GroupPath,
            (Form::Paths, Kind::User) if edits.iter().all(sets_active) => Feature::ActivePath,
            (Form::Paths, Kind::User) => Feature::UserPaths,
            (Form::Pathless, _) => Feature::PathlessPatch,
            (Form::Put, _) => Feature::Put,
            (Form::Singly, _) => Feature::Patch,
        }
    }
}

impl Remote {
    /// Sends the values that differ from the resource. Returns the bits of the attributes that the
    /// target left unchanged, which is an error only for `active`.
    pub(super) async fn update(&mut self, mut update: Update<'_>) -> Result<u32, Failure> {
        let current = update.current.as_ref();
        let all_edits = edits(update.values, current, update.unmanaged_bits);
        if all_edits.is_empty() {
            return Ok(0);
        }
        let mut attempts = Attempts {
            remaining: all_edits.clone(),
            ..Attempts::default()
        };
        for form in self.forms(&update, &all_edits) {
            if attempts.rules_out(form, &update) {
                continue;
            }
            let feature = update.feature(form, &all_edits);
            let answer = match self.send_form(form, &update, &attempts.remaining).await {
                Ok(answer) => answer,
                // A reverse proxy may return 404 for a method that it does not route.
                Err(failure)
                    if self.may_lack(feature, &failure) || failure.is(StatusCode::NOT_FOUND) =>
                {
                    attempts.note_rejection(form, feature, failure);
                    continue;
                }
                Err(failure) => return Err(failure),
            };
            attempts.was_any_accepted = true;
            // The target has accepted the request. Check whether it has applied it.
            let resource = match self.resource_after(&update, answer).await? {
                Lookup::Found(resource) => resource,
                Lookup::Unreadable if update.deactivates() => {
                    let why = "it accepts the deactivation, but does not show the user";
                    return Err(Failure::object(why));
                }
                // Some targets delete a user instead of deactivating it.
                Lookup::Absent | Lookup::Unreadable => {
                    self.learn(&attempts.refused_features, form, feature);
                    return Ok(0);
                }
            };
            let remaining = &mut attempts.remaining;
            let has_effect = remaining.iter().any(|edit| resource.shows(edit));
            remaining.retain(|edit| !resource.shows(edit));
            // An edit is pending if the target shows another value. The exception is an unmanaged
            // attribute other than `active`, if this form has changed something else: the target
            // probably ignores that attribute.
            let is_pending = |edit: &Edit| {
                resource.contradicts(edit)
                    && (edit.attribute == Attribute::Active
                        || !has_effect
                        || update.unmanaged_bits & edit.attribute.bit() == 0)
            };
            let has_pending_edits = remaining.iter().any(is_pending);
            if has_effect {
                self.learn(&attempts.refused_features, form, feature);
            } else if has_pending_edits {
                attempts.refused_features.push(feature);
            }
            // Stop if nothing is pending and this form is known to work.
            let is_done = !has_pending_edits && (has_effect || self.proven.contains(feature));
            update.current = Some(resource);
            if is_done {
                break;
            }
        }
        update.conclude(&all_edits, attempts)
    }

    /// The forms that may be tried, the most promising first.
    fn forms(&self, update: &Update<'_>, edits: &[Edit]) -> Vec<Form> {
        let needs_any = |form: Form, features: Features| {
            let method = if form == Form::Put {
                Feature::Put
            } else {
                Feature::Patch
            };
            features.contains(method) || features.contains(update.feature(form, edits))
        };
        // A `PUT` without a prior read would erase the attributes that only the target has.
        let is_safe = |form: Form| match (form, update.kind) {
            // Do not risk losing the members just to set `externalId`.
            (Form::Put, Kind::Group) => edits
                .iter()
                .any(|edit| edit.attribute != Attribute::ExternalId),
            (Form::Put, Kind::User) => {
                let configured_missing = self.options.missing_features;
                // A target that is configured as unreadable may get a `PUT` anyway. For a
                // deactivation it must also have no `PATCH`: then earlier `PUT`s have already
                // replaced everything.
                let allows_blind_put = configured_missing.contains(Feature::Read)
                    && (!update.deactivates() || configured_missing.contains(Feature::Patch));
                update.current.is_some() || allows_blind_put
            }
            (Form::Singly, _) => edits.len() > 1,
            (Form::Paths | Form::Pathless, _) => true,
        };
        let mut forms = vec![Form::Paths, Form::Pathless, Form::Put, Form::Singly];
        // Drop the forms that an admin has configured as unsupported. Those that only seemed
        // unsupported (`lacks`) are tried last, like `Singly`.
        forms.retain(|form| is_safe(*form) && !needs_any(*form, self.options.missing_features));
        forms.sort_by_key(|form| *form == Form::Singly || needs_any(*form, self.lacks));
        forms
    }

    /// Records that `form` worked after the `refused_features` did not.
    fn learn(&mut self, refused_features: &[Feature], form: Form, feature: Feature) {
        for feature in refused_features {
            self.note_refused(*feature);
        }
        self.prove(feature);
        if form != Form::Put {
            self.prove(Feature::Patch);
        }
    }

    async fn send_form(
        &mut self,
        form: Form,
        update: &Update<'_>,
        edits: &[Edit],
    ) -> Result<Value, Failure> {
        let path = update.kind.location(update.id);
        let current = update
            .current
            .as_ref()
            .map_or(&Value::Null, |current| &current.value);
        match form {
            Form::Paths => {
                let operations = edits.iter().map(|edit| edit.operation(current));
                self.patch(&path, operations.collect()).await
            }
            Form::Pathless => {
                let full_resource = update.full_resource(edits);
                let names = edits.iter().map(Edit::outer_name);
                let value: Map<_, _> = names
                    .map(|name| (name.to_owned(), full_resource[name].clone()))
                    .collect();
                self.patch(&path, vec![json!({"op": "replace", "value": value})])
                    .await
            }
            // `current` may come from a search, which leaves the members out. Read the whole group,
            // so that the `PUT` does not remove them.
            Form::Put if update.kind == Kind::Group => match self.group(update.id).await? {
                Lookup::Found(group) => {
                    self.check_put(&group, update.unmanaged_bits & FOREIGN_MEMBERS != 0)?;
                    self.request(Method::PUT, &path, Some(group.edited(Kind::Group, edits)))
                        .await
                }
                Lookup::Absent | Lookup::Unreadable => Err(unsafe_put_error()),
            },
            Form::Put => {
                self.request(Method::PUT, &path, Some(update.full_resource(edits)))
                    .await
            }
            Form::Singly => {
                for edit in edits {
                    if let Err(failure) = self.patch(&path, vec![edit.operation(current)]).await
                        && !is_unknown_attribute(edit, &failure)
                    {
                        return Err(failure);
                    }
                }
                Ok(Value::Null)
            }
        }
    }

    /// The resource after a request: from its answer, or read again. An answer may only repeat the
    /// request, so a deactivation is read back wherever that is possible.
    async fn resource_after(
        &mut self,
        update: &Update<'_>,
        answer: Value,
    ) -> Result<Lookup, Failure> {
        let required_attribute = if update.deactivates() {
            "active"
        } else {
            update.kind.name_attribute()
        };
        let answer =
            Resource::new(answer).filter(|resource| !resource.value[required_attribute].is_null());
        if !update.deactivates()
            && let Some(resource) = &answer
        {
            return Ok(Lookup::Found(resource.clone()));
        }
        match self.lookup(update.kind, update.id, update.filters).await? {
            Lookup::Unreadable => Ok(answer.map_or(Lookup::Unreadable, Lookup::Found)),
            read @ (Lookup::Found(_) | Lookup::Absent) => Ok(read),
        }
    }
}

/// Whether an edit activates or deactivates the user.
fn sets_active(edit: &Edit) -> bool {
    edit.attribute == Attribute::Active
}

/// Whether the target has refused an attribute itself, and not its value.
fn is_unknown_attribute(edit: &Edit, failure: &Failure) -> bool {
    failure.is(StatusCode::NOT_IMPLEMENTED)
        || ["invalidPath", "mutability", "noTarget"].contains(&failure.scim_type.as_str())
        || (edit.attribute == Attribute::ExternalId && failure.blame == Blame::Object)
}
