//! Forms that are derived from the fields of an API message, and the options `ui` of `json.proto`.

use quorid_admin::json::{
    self, ApiMessage, FieldMask,
    shape::{Count, Field, Object, Shape},
};
use quorid_api::proto::{UiRule, ui_rule::Source};
use serde_json::Value;

use crate::html::{
    forms::FormValues,
    page::{FormInputType, HtmlFormField},
    problem,
};

/// An input for each field of a message that has the option `ui`, except maps. It is named by the
/// field's key in JSON. A page can adjust the inputs before it shows or reads them.
pub(crate) struct MessageForm(Vec<Input>);

struct Input {
    field: &'static Field,
    section: &'static str,
    /// The submitted values, or else the stored ones.
    texts: Vec<String>,
    html: HtmlFormField,
}

impl MessageForm {
    /// Shows the values of `submission`, or else those of `message`. A secret is never shown.
    pub(crate) fn new<M: ApiMessage>(message: &M, submission: Option<&FormValues>) -> Self {
        let stored = json::to_value(message);
        let mut inputs = Vec::new();
        for field in Object::cached::<M>().ui_fields() {
            if let Some(ui) = &field.ui
                && !ui.no_form
                && field.count != Count::Map
            {
                let texts = match submission {
                    Some(submission) => submitted(field, submission),
                    None => json::texts(&stored[&field.key]),
                };
                inputs.push(Input {
                    field,
                    section: &ui.section,
                    html: html(field, ui, &texts),
                    texts,
                });
            }
        }
        Self(inputs)
    }

    pub(crate) fn input(&mut self, key: &str) -> &mut HtmlFormField {
        let position = self.position(key);
        &mut self.0[position].html
    }

    /// Removes an input. Its field is not read, so an update keeps the stored value.
    pub(crate) fn remove(&mut self, key: &str) {
        self.0.remove(self.position(key));
    }

    /// Removes all inputs but one.
    pub(crate) fn keep_only(&mut self, key: &str) {
        self.0.retain(|input| input.field.key == key);
    }

    fn position(&self, key: &str) -> usize {
        let position = self.0.iter().position(|input| input.field.key == key);
        position.expect("the message has a form field with this key")
    }

    /// Returns a message with the values of the inputs, and the names of their fields.
    pub(crate) fn read<M: ApiMessage>(&self) -> Result<(M, FieldMask), quorid_admin::Error> {
        let inputs = self.0.iter();
        let members = inputs.map(|input| (input.field.key.clone(), input.value()));
        json::read(members.collect())
            .map_err(|error| quorid_admin::Error::invalid(error.to_string()))
    }

    /// Returns the inputs, with each section folded.
    pub(crate) fn into_fields(self) -> Vec<HtmlFormField> {
        let mut fields = Vec::new();
        let mut section = "";
        for mut input in self.0 {
            if input.section != section {
                section = input.section;
                input.html.fold(section);
            }
            fields.push(input.html);
        }
        fields
    }
}

impl Input {
    fn value(&self) -> Value {
        let mut values = self.texts.iter().map(|text| self.field.parse(text));
        if self.field.count == Count::List {
            values.collect()
        } else if matches!(self.field.shape, Shape::Bool) {
            Value::Bool(!self.texts.is_empty())
        } else {
            values.next().unwrap_or_default()
        }
    }
}

/// Returns the values that the browser has sent for a field, without empty ones.
fn submitted(field: &Field, submission: &FormValues) -> Vec<String> {
    let texts: Vec<_> = if field.count == Count::List {
        submission.all(&field.key).flat_map(str::lines).collect()
    } else {
        vec![submission.get(&field.key)]
    };
    let texts = texts.into_iter().map(str::trim);
    let texts = texts.filter(|text| !text.is_empty());
    texts.map(str::to_owned).collect()
}

fn html(field: &Field, ui: &'static UiRule, texts: &[String]) -> HtmlFormField {
    let key = &field.key;
    let mut label = ui.label.clone();
    if label.is_empty() {
        label = key.replace('_', " ");
        label[..1].make_ascii_uppercase();
    }
    // Later paragraphs are for the API and the command line.
    let summary = field.description.split("\n\n").next().unwrap_or_default();
    let mut help = problem::sentence(summary.trim_end_matches('.'));
    let is_list = field.count == Count::List;
    let choices = ui.choice.iter().map(|name| (name.as_str(), name.as_str()));
    let line = HtmlFormField::new(key, &label, texts.join("\n"));
    let input = if ui.source() == Source::SecretFile {
        HtmlFormField::password(key, &label, "off")
    } else if matches!(field.shape, Shape::Bool) {
        HtmlFormField::checkbox(key, &label, !texts.is_empty())
    } else if is_list && !ui.choice.is_empty() {
        line.with_input(FormInputType::Checkboxes(choices.collect()))
    } else if is_list {
        help += " Enter one per line.";
        line.with_input(FormInputType::Lines)
    } else if !ui.choice.is_empty() {
        line.with_choices([("", "Default")].into_iter().chain(choices))
    } else if ui.source() == Source::File {
        line.with_input(FormInputType::Lines)
    } else {
        line.with_autocomplete("off")
    };
    input.with_help(help)
}
