//! The field in which an operator picks a group.

use quorid_directory::ObjectKind;
use quorid_service::{Reader, ServiceError};

use crate::{
    console::lists::scan::by_text,
    html::page::{FormInputType, HtmlFormField, SuggestionKind},
};

/// Maximum number of groups in a list to choose from. With more, the field suggests those that match what is typed.
const LISTED_MAX: usize = 50;

/// The names of all groups. `None` if there are too many for a list.
pub(super) struct GroupPicker(Option<Vec<String>>);

impl GroupPicker {
    pub(super) async fn read(reading: &Reader) -> Result<Self, ServiceError> {
        let found = by_text(reading, ObjectKind::GROUPS, "", LISTED_MAX + 1).await?;
        let is_whole = !found.is_unfinished && found.objects.len() <= LISTED_MAX;
        let names = found.objects.iter().map(|group| group.name().to_owned());
        Ok(Self(is_whole.then(|| names.collect())))
    }

    pub(super) fn field(&self, name: &str, label: &str, value: &str) -> HtmlFormField {
        let mut field = HtmlFormField::new(name, label, value);
        field.is_required = true;
        match &self.0 {
            Some(names) => {
                let groups = names.iter().map(|name| (name.as_str(), name.as_str()));
                field.input =
                    FormInputType::choice([("", "Choose a group")].into_iter().chain(groups));
            }
            None => field.suggestions = Some(SuggestionKind::Groups),
        }
        field
    }
}
