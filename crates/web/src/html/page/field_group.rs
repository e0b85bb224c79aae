//! Groups of fields in a form, which may be folded.

use super::{FormInputType, HtmlFormField};

/// Adjacent fields under one heading. The first group of a form may have no heading.
pub(super) struct FieldGroup<'a> {
    pub(super) legend: Option<&'static str>,
    /// Whether the fields are hidden until the visitor opens the group.
    pub(super) is_folded: bool,
    pub(super) fields: &'a [HtmlFormField],
}

impl<'a> FieldGroup<'a> {
    /// Splits the fields of a form before each one that has a heading.
    pub(super) fn split(fields: &'a [HtmlFormField]) -> Vec<Self> {
        let groups = fields.chunk_by(|_, next| next.legend.is_none());
        groups.map(Self::new).collect()
    }

    fn new(fields: &'a [HtmlFormField]) -> Self {
        // A browser cannot point to a missing value in a hidden field.
        let has_required = fields.iter().any(|field| field.is_required);
        Self {
            legend: fields[0].legend,
            is_folded: fields[0].begins_fold && !has_required,
            fields,
        }
    }

    pub(super) fn has_error(&self) -> bool {
        self.fields.iter().any(|field| field.error.is_some())
    }

    /// A badge for each field that has a value, which is visible while the group is folded.
    pub(super) fn badges(&self) -> Vec<String> {
        self.fields.iter().filter_map(badge).collect()
    }
}

/// Names a field and its selected checkboxes. `None` if the field is empty, or has the first of
/// its choices, which is the default.
fn badge(field: &HtmlFormField) -> Option<String> {
    let has_text = !field.value.trim().is_empty();
    let is_set = match &field.input {
        FormInputType::Checkboxes(boxes) if has_text => {
            let selected = boxes.iter().filter(|(value, _)| field.is_chosen(value));
            let labels: Vec<_> = selected.map(|(_, label)| *label).collect();
            return Some(format!("{}: {}", field.label, labels.join(", ")));
        }
        FormInputType::Checkbox { is_checked } => *is_checked,
        FormInputType::Choice(choices) => {
            let mut others = choices.iter().skip(1);
            others.any(|(value, _)| field.is_chosen(value))
        }
        FormInputType::Line
        | FormInputType::Lines
        | FormInputType::Password
        | FormInputType::NewPassword
        | FormInputType::File
        | FormInputType::Checkboxes(_)
        | FormInputType::DateTime
        | FormInputType::Date
        | FormInputType::Color => has_text,
    };
    is_set.then(|| field.label.clone())
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;
    use crate::html::page::{Page, PageForm};

    const CLOSED: &str = "<details class=\"fold\">";
    const OPEN: &str = "<details class=\"fold\" open>";

    /// Creates a page whose form has a folded group with only this field.
    fn page(mut field: HtmlFormField) -> Page {
        field.fold("Advanced");
        Page::new("Edit").form(PageForm::new("/console", "Save").field(field))
    }

    fn text(value: &str) -> HtmlFormField {
        HtmlFormField::new("shell", "Shell", value)
    }

    #[test]
    fn a_group_opens_for_errors_and_never_hides_a_required_field() {
        let invalid = HtmlFormField {
            error: Some("Invalid.".to_owned()),
            ..text("")
        };
        let reject = |page: Page| page.error(StatusCode::UNPROCESSABLE_ENTITY, "Invalid.");
        for (page, expected) in [
            (page(text("sh")), CLOSED),
            (page(invalid), OPEN),
            (reject(page(text("sh"))), OPEN),
            (reject(page(text(""))), CLOSED),
            (page(text("").required()), "<legend>Advanced</legend>"),
        ] {
            let html = page.html(None, None).expect("a page");
            assert!(html.contains(expected), "{expected}: {html}");
            assert!(html.contains("name=\"shell\""), "{html}");
        }
    }

    #[test]
    fn only_values_other_than_the_default_have_badges() {
        let choice = |value| text(value).with_choices([("false", "off"), ("true", "on")]);
        let roles = |value: &str| {
            let boxes = vec![("reader", "Reader"), ("operator", "Admin")];
            HtmlFormField::new("role", "Role", value).with_input(FormInputType::Checkboxes(boxes))
        };
        for (field, expected) in [
            (text(""), None),
            (text("sh"), Some("Shell")),
            (choice("false"), None),
            (choice("true"), Some("Shell")),
            (HtmlFormField::checkbox("a", "Disabled", false), None),
            (
                HtmlFormField::checkbox("a", "Disabled", true),
                Some("Disabled"),
            ),
            (roles(""), None),
            (roles("operator"), Some("Role: Admin")),
        ] {
            assert_eq!(badge(&field).as_deref(), expected, "{field:?}");
        }
    }
}
