//! Creates and updates the groups of LDAP entries, and reports them. This changes nobody's access.

use std::{collections::HashSet, mem::take};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{Attribute, AttributeEdit, Client, Group, GroupName, NewGroup, UpdateGroup};
use quorid_formats::account::left_out;

use super::{Entry, Groups, PlannedGroup};
use crate::{
    Result,
    import::{
        Import,
        difference::is_stored,
        refusal::RefusedValue,
        report::{Effect, GROUP, Gain, Imported, Recorder, Rejection, Report},
        sync::{Writer, group_key, interim_name},
    },
    names::values,
};

const NAME: &str = "group_name";

impl Groups {
    pub(in crate::import::sync) async fn save(
        &mut self,
        import: &Import,
        writer: &Writer,
    ) -> Result {
        let client = &import.client;
        // The groups whose old name passes to another one.
        let mut vacating = HashSet::new();
        for (index, group) in self.list.iter().enumerate() {
            if let Some(stored) = &group.stored
                && self
                    .by_key
                    .get(&group_key(&stored.group_name))
                    .is_some_and(|next| *next != index)
            {
                let edit = AttributeEdit::replace(NAME, [interim_name(&stored.id)]);
                client.update_group(change(stored, vec![edit])).await?;
                vacating.insert(stored.id.clone());
            }
        }
        let saves: Vec<_> = self
            .list
            .iter_mut()
            .map(|group| group.save(import, writer, &vacating))
            .collect();
        stream::iter(saves)
            .buffered(import.in_flight)
            .try_collect()
            .await
    }

    pub(in crate::import::sync) fn report<R: Report>(
        &mut self,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let Some(passed_over) = self.passed_over.take() else {
            return Ok(());
        };
        report.begin_groups();
        report.pass_over(passed_over);
        self.rejected.sort_by_key(|(position, ..)| position.line);
        for (position, name, why) in take(&mut self.rejected) {
            report.rejected(position, Rejection::invalid(&format!("{GROUP}{name}"), why))?;
        }
        let mut entries: Vec<_> = (self.list.iter_mut())
            .filter_map(|group| Some((format!("{GROUP}{}", group.name), group.entry.take()?)))
            .collect();
        entries.sort_by_key(|(_, entry)| entry.position.line);
        for (name, entry) in entries {
            for error in entry.rejections {
                report.rejected(
                    entry.position,
                    Rejection {
                        login_name: name.clone(),
                        error,
                    },
                )?;
            }
            let Some(result) = entry.result else { continue };
            for message in entry.left_out {
                report.left_out(entry.position, &name, message)?;
            }
            if entry.is_adopted {
                report.gains(
                    &name,
                    Gain {
                        is_adopted: true,
                        ..Gain::default()
                    },
                )?;
            }
            report.record(entry.position, result)?;
        }
        Ok(())
    }
}

impl PlannedGroup {
    /// Writes the group without the values that the server refuses.
    async fn save(
        &mut self,
        import: &Import,
        writer: &Writer,
        vacating: &HashSet<String>,
    ) -> Result {
        let client = &import.client;
        let Some(entry) = &mut self.entry else {
            return Ok(());
        };
        let edits = loop {
            let edits = entry.edits(writer, &self.name, self.stored.as_ref());
            let error = match send(client, &self.name, self.stored.as_ref(), &edits).await {
                Ok(id) => {
                    // A dry run has created nothing.
                    self.id = self.id.take().or(id.filter(|_| !client.is_dry_run()));
                    break edits;
                }
                Err(error) if error.rejects_one_line(import.rejects_denied) => error,
                Err(error) => return Err(error),
            };
            let refused = RefusedValue::from_error(&error);
            let value = match (&refused, &self.stored) {
                (Some(refused), _) if refused.attribute != NAME => {
                    let is_optional = writer.is_optional(&refused.attribute);
                    is_optional
                        .then(|| refused.remove_from(&writer.schema, &mut entry.attributes))
                        .flatten()
                }
                // Nor has a dry run renamed the group that gives up this name.
                (
                    Some(RefusedValue {
                        holder: Some(holder),
                        ..
                    }),
                    _,
                ) if client.is_dry_run() && vacating.contains(holder) => break edits,
                (Some(_), Some(stored)) if stored.group_name != self.name => {
                    Some(std::mem::replace(&mut self.name, stored.group_name.clone()))
                }
                (Some(_) | None, _) => None,
            };
            let (Some(refused), Some(value)) = (refused, value) else {
                entry.rejections.push(error);
                return Ok(());
            };
            let why = refused.explain(client, &writer.deleted).await;
            entry
                .left_out
                .push(left_out(&refused.attribute, &value, why));
        };
        let fields = writer.fields(&edits);
        let effect = match &self.stored {
            None => Effect::Created,
            Some(_) if fields.is_empty() => Effect::Unchanged,
            Some(_) => Effect::Updated,
        };
        entry.result = Some(Imported::new(
            effect,
            format!("{GROUP}{}", self.name),
            fields,
        ));
        Ok(())
    }

    /// Whether members can be added: the group exists, or a dry run would have created it.
    pub(in crate::import::sync) fn is_saved(&self) -> bool {
        let is_created = self
            .entry
            .as_ref()
            .is_some_and(|entry| entry.result.is_some());
        is_created || self.stored.is_some()
    }
}

impl Entry {
    /// The edits that give a group the name and the attributes of its entry.
    fn edits(&self, writer: &Writer, name: &str, stored: Option<&Group>) -> Vec<AttributeEdit> {
        let (present, referenced) = stored.map_or((&[][..], &[][..]), |group| {
            (&group.attributes, &group.referenced)
        });
        let mut edits = Vec::new();
        if stored.is_none_or(|group| group.group_name != name) {
            edits.push(AttributeEdit::replace(NAME, [name.to_owned()]));
        }
        let provided = writer.provided(
            self.attributes
                .iter()
                .map(|attribute| attribute.name.as_str()),
        );
        let owned = writer.owned(present);
        let ownership = writer
            .ownership(present, &provided)
            .filter(|_| owned.as_ref() != Some(&provided));
        for attribute in self.attributes.iter().chain(&ownership) {
            if !is_stored(&writer.schema, present, referenced, attribute) {
                edits.push(AttributeEdit::replace(
                    &attribute.name,
                    attribute.values.clone(),
                ));
            }
        }
        let gone = owned.into_iter().flatten();
        let gone =
            gone.filter(|name| !provided.contains(name) && !values(present, name).is_empty());
        edits.extend(gone.map(AttributeEdit::clear));
        edits
    }
}

/// Returns the id of a new group.
async fn send(
    client: &Client,
    name: &str,
    stored: Option<&Group>,
    edits: &[AttributeEdit],
) -> Result<Option<String>> {
    if let Some(stored) = stored {
        if !edits.is_empty() {
            client.update_group(change(stored, edits.to_vec())).await?;
        }
        return Ok(None);
    }
    let attributes = edits.iter().filter(|edit| edit.attribute != NAME);
    let new = NewGroup {
        group_name: name.to_owned(),
        attributes: attributes
            .map(|edit| Attribute {
                name: edit.attribute.clone(),
                values: edit.values.clone(),
            })
            .collect(),
        ..NewGroup::default()
    };
    Ok(Some(client.create_group(new).await?.id))
}

fn change(group: &Group, edits: Vec<AttributeEdit>) -> UpdateGroup {
    UpdateGroup {
        group: GroupName::meant_by(&group.id),
        etag: None,
        edits,
        request_id: None,
    }
}
