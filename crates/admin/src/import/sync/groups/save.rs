//! Creates and updates the groups of a source, and reports them. This changes nobody's access.
//!
//! An *entry* is a group as the source has it, and `stored` is the group before the run. To
//! *release* a name or a POSIX number is to remove it from its group, so that another can get it.

use std::mem::{replace, take};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AttributeEdit, Group};
use quorid_formats::account::{POSIX_NUMBER_NAME, left_out};

use super::{Entry, Groups, PlannedGroup};
use crate::{
    Result,
    import::{
        Import,
        refusal::{RefusedValue, ReleasedValues},
        report::{GROUP, Gain, ImportResult, Recorder, Rejection, Report},
        sync::{Writer, interim_name},
    },
    model::names::name_key,
    reconcile::{Equality, Spec, Write},
};

const GROUP_NAME: &str = "group_name";

impl Groups {
    /// Saves all groups. First releases the names and numbers that they give up, and adds those to
    /// `released`.
    pub(in crate::import::sync) async fn save(
        &mut self,
        import: &Import,
        writer: &Writer,
        released: &mut ReleasedValues,
    ) -> Result {
        self.release(import, released).await?;
        let saves: Vec<_> = self
            .list
            .iter_mut()
            .map(|group| group.save(import, writer, released))
            .collect();
        stream::iter(saves)
            .buffered(import.in_flight)
            .try_collect()
            .await
    }

    /// Clears the POSIX numbers that groups give up, and frees the names that other groups get.
    async fn release(&mut self, import: &Import, released: &mut ReleasedValues) -> Result {
        for (index, group) in self.list.iter_mut().enumerate() {
            let (Some(stored), Some(entry)) = (&mut group.stored, &group.entry) else {
                continue;
            };
            let mut edits = Vec::new();
            if entry.releases_number {
                edits.push(AttributeEdit::clear(POSIX_NUMBER_NAME));
            }
            // `by_key` has the names after the run. If another group gets this group's old name,
            // move this one to a temporary name.
            let successor = self.by_key.get(&name_key(&stored.group_name));
            if successor.is_some_and(|successor| *successor != index) {
                stored.group_name = interim_name(&stored.id);
                let name = stored.group_name.clone();
                edits.push(AttributeEdit::replace(GROUP_NAME, [name]));
            }
            for edit in &edits {
                released.insert((edit.attribute.clone(), stored.id.clone()));
            }
            let write = Write::update(&stored.id, edits);
            match write.send_group(&import.client).await {
                Ok(_) => {}
                Err(error) if error.rejects_one_line(import.skips_denied) => group.add_error(error),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Reports the entries that got no group, and then the result of each other entry, both in the
    /// order of the source. This takes the entries out of the groups.
    pub(in crate::import::sync) fn report<R: Report>(
        &mut self,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        if self.passed_over.is_some() || self.list.iter().any(|group| group.entry.is_some()) {
            report.begin_groups();
        }
        if let Some(passed_over) = self.passed_over.take() {
            report.report_ignored_items(passed_over);
        }
        self.rejected.sort_by_key(|(position, _)| position.line);
        for (position, rejection) in take(&mut self.rejected) {
            report.rejected(position, rejection)?;
        }
        let mut entries: Vec<_> = (self.list.iter_mut())
            .filter_map(|group| Some((format!("{GROUP}{}", group.name), group.entry.take()?)))
            .collect();
        entries.sort_by_key(|(_, entry)| entry.position.line);
        for (name, entry) in entries {
            for error in entry.rejections {
                let login_name = name.clone();
                report.rejected(entry.position, Rejection { login_name, error })?;
            }
            let Some(result) = entry.result else { continue };
            for message in entry.left_out {
                report.left_out(entry.position, &name, message)?;
            }
            if entry.is_adopted {
                let gain = Gain {
                    is_adopted: true,
                    is_enabled: false,
                };
                report.gains(&name, gain)?;
            }
            report.record(entry.position, result)?;
        }
        Ok(())
    }
}

impl PlannedGroup {
    /// Writes the group without the values that the server rejects.
    async fn save(
        &mut self,
        import: &Import,
        writer: &Writer,
        released: &ReleasedValues,
    ) -> Result {
        let client = &import.client;
        let Some(entry) = &mut self.entry else {
            return Ok(());
        };
        // Each pass sends the edits. If the server rejects a value that the group can do without,
        // the next pass omits it.
        let edits = loop {
            let edits = entry.edits(writer, &self.name, self.stored.as_ref());
            let id = self.stored.as_ref().map(|stored| stored.id.as_str());
            let write = Write::new(&self.name, id, edits.clone());
            let error = match write.send_group(client).await {
                Ok(saved) => {
                    // A dry run has created nothing.
                    if self.id.is_none() && !client.is_dry_run() {
                        self.id = saved.map(|group| group.id);
                    }
                    break edits;
                }
                Err(error) if error.rejects_one_line(import.skips_denied) => error,
                Err(error) => return Err(error),
            };
            let Some(refused) = RefusedValue::from_error(&error) else {
                entry.rejections.push(error);
                return Ok(());
            };
            // In a dry run, the old holder still has a released value. A real run would succeed.
            if refused.is_dry_run_artifact(client, released) {
                break edits;
            }
            // Drop the value, or keep the old name, and try again.
            let dropped = if refused.attribute == GROUP_NAME
                && let Some(stored) = &self.stored
                && stored.group_name != self.name
            {
                Some(replace(&mut self.name, stored.group_name.clone()))
            } else if refused.attribute != GROUP_NAME && writer.is_optional(&refused.attribute) {
                refused.remove_from(&writer.schema, &mut entry.attributes)
            } else {
                None
            };
            let Some(value) = dropped else {
                entry.rejections.push(error);
                return Ok(());
            };
            let why = refused.explain(client, &writer.deleted).await;
            entry
                .left_out
                .push(left_out(&refused.attribute, &value, why));
        };
        let fields = writer.fields(&edits);
        let is_new = self.stored.is_none();
        entry.result = Some(ImportResult::for_group(&self.name, is_new, fields));
        Ok(())
    }

    /// Whether members can be added: the group exists, or a dry run would have created it.
    pub(in crate::import::sync) fn is_saved(&self) -> bool {
        let entry = self.entry.as_ref();
        self.stored.is_some() || entry.is_some_and(|entry| entry.result.is_some())
    }
}

impl Entry {
    /// The edits that give a group the name and the attributes of its entry.
    fn edits(&self, writer: &Writer, name: &str, stored: Option<&Group>) -> Vec<AttributeEdit> {
        let (current, referenced) = stored.map_or((&[][..], &[][..]), |group| {
            (&group.attributes, &group.referenced)
        });
        let mut edits = Vec::new();
        if stored.is_some_and(|group| group.group_name != name) {
            edits.push(AttributeEdit::replace(GROUP_NAME, [name.to_owned()]));
        }
        let attributes = self.attributes.iter();
        // `provided` are the attributes that the source writes now, and `owned` those that it wrote
        // before. `ownership` records the new list, and what is no longer provided is cleared.
        let provided = writer.optional_names(attributes.map(|attribute| attribute.name.as_str()));
        // A group that only users' records name has no attributes at the source, so none of its
        // attributes is cleared.
        let owned = if self.is_complete {
            writer.owned_names(current).unwrap_or_default()
        } else {
            Vec::new()
        };
        let ownership = if owned == provided {
            None
        } else {
            writer.ownership(current, &provided)
        };
        let attributes: Vec<_> = self.attributes.iter().cloned().chain(ownership).collect();
        let cleared = owned.into_iter().filter(|name| !provided.contains(name));
        let cleared: Vec<_> = cleared.map(str::to_owned).collect();
        let mut spec = Spec::new(&writer.schema, Equality::Exact, &attributes);
        spec.cleared = &cleared;
        edits.extend(spec.edits(current, referenced));
        edits
    }
}
