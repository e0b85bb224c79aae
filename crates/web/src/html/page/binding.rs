//! Two-way binding of form fields: each field shows a value, and updates it when the form is
//! submitted.

use super::{FormInputType, HtmlFormField, non_empty};
use crate::html::forms::FormValues;

/// Collects the fields of a form, and reads them if the form was sent.
pub(crate) struct BoundFields<'a> {
    submission: Option<&'a FormValues>,
    pub(crate) fields: Vec<HtmlFormField>,
}

impl<'a> BoundFields<'a> {
    /// Without `submission`, all values stay as they are.
    pub(crate) fn new(submission: Option<&'a FormValues>) -> Self {
        Self {
            submission,
            fields: Vec::new(),
        }
    }

    pub(crate) fn text(
        &mut self,
        name: &str,
        label: &str,
        value: &mut String,
    ) -> &mut HtmlFormField {
        if let Some(submission) = self.submission {
            submission.get(name).trim().clone_into(value);
        }
        self.add(HtmlFormField::new(name, label, value.as_str()).with_autocomplete("off"))
    }

    /// A text that may be left empty.
    pub(crate) fn optional(
        &mut self,
        name: &str,
        label: &str,
        value: &mut Option<String>,
    ) -> &mut HtmlFormField {
        let mut text = value.take().unwrap_or_default();
        let field = self.text(name, label, &mut text);
        *value = non_empty(text);
        field
    }

    /// Values that are separated by spaces.
    pub(crate) fn words(
        &mut self,
        name: &str,
        label: &str,
        values: &mut Vec<String>,
    ) -> &mut HtmlFormField {
        let mut text = values.join(" ");
        let field = self.text(name, label, &mut text);
        *values = text.split_whitespace().map(str::to_owned).collect();
        field
    }

    pub(crate) fn flag(&mut self, name: &str, label: &str, value: &mut bool) -> &mut HtmlFormField {
        if let Some(submission) = self.submission {
            *value = submission.find(name).is_some();
        }
        self.add(HtmlFormField::checkbox(name, label, *value))
    }

    /// Adds a field that is read elsewhere, such as a secret, which is never shown.
    pub(crate) fn add(&mut self, field: HtmlFormField) -> &mut HtmlFormField {
        self.fields.push_mut(field)
    }
}

impl HtmlFormField {
    pub(crate) fn help(&mut self, text: impl Into<String>) -> &mut Self {
        self.help = Some(text.into());
        self
    }

    pub(crate) fn require(&mut self) -> &mut Self {
        self.is_required = true;
        self
    }

    pub(crate) fn input(&mut self, input: FormInputType) -> &mut Self {
        self.input = input;
        self
    }

    /// Begins a group of fields with this one.
    pub(crate) fn legend(&mut self, legend: &'static str) -> &mut Self {
        self.legend = Some(legend);
        self
    }

    /// Begins a folded group of fields with this one. The group ends before the next heading, and
    /// is not folded if it has a required field.
    pub(crate) fn fold(&mut self, title: &'static str) -> &mut Self {
        self.begins_fold = true;
        self.legend(title)
    }
}
