//! The field in which an admin picks a group.

use quorid_directory::{ObjectKind, SearchFilter};
use quorid_service::{Reader, ServiceError};

use crate::{
    console::visit::Visit,
    html::page::{FormInputType, HtmlFormField, SuggestionKind},
};

/// Maximum number of groups in a list to choose from. With more, the field suggests those that
/// match what is typed.
const LISTED_MAX: usize = 50;

/// The names of all groups. `None` if there are too many for a list.
pub(super) struct GroupPicker(Option<Vec<String>>);

impl GroupPicker {
    pub(super) async fn read(visit: &Visit, reader: &Reader) -> Result<Self, ServiceError> {
        if visit.service().cluster().status()?.groups > LISTED_MAX as u64 {
            return Ok(Self(None));
        }
        let groups = reader
            .all(SearchFilter::Kinds(ObjectKind::GROUPS), LISTED_MAX)
            .await?;
        let mut names: Vec<_> = groups.iter().map(|group| group.name().to_owned()).collect();
        names.sort_by_cached_key(|name| name.to_lowercase());
        Ok(Self(Some(names)))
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
