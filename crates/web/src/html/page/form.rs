//! Forms on a page, and their fields.

use quorid_service::PasskeyPrompt;
use strum::IntoStaticStr;

use super::field_group::FieldGroup;

/// HTML form that consists only of a button.
#[derive(Debug, Default)]
pub(crate) struct ButtonForm {
    pub(crate) name: &'static str,
    /// Name of the object that the button acts on, for screen readers.
    pub(crate) about: String,
    pub(crate) to: String,
    pub(crate) hidden: Vec<(&'static str, String)>,
}

impl ButtonForm {
    /// Creates a button with the label `name`, which posts to the URL `to`.
    pub(crate) fn new(to: impl Into<String>, name: &'static str) -> Self {
        Self {
            name,
            to: to.into(),
            ..Self::default()
        }
    }

    /// Names the object that the button acts on, for screen readers.
    pub(crate) fn about(mut self, object: impl ToString) -> Self {
        self.about = object.to_string();
        self
    }

    pub(crate) fn hidden(mut self, name: &'static str, value: impl ToString) -> Self {
        self.hidden.push((name, value.to_string()));
        self
    }
}

/// HTML form on a page of the web console.
#[derive(Debug, Default)]
pub(crate) struct PageForm {
    /// Id of the form's element, by which inputs outside of it belong to it. `None` if there are
    /// none.
    pub(crate) id: Option<&'static str>,
    pub(crate) to: String,
    /// Whether the browser sends the form by GET, so that the entered values are part of the URL.
    pub(crate) is_search: bool,
    /// Whether the form is sent by GET like a search, but its result is another page.
    pub(crate) is_query: bool,
    pub(crate) hidden: Vec<(&'static str, String)>,
    /// Username of the account whose password the form sets, under which password managers store
    /// the password. `None` if the form sets none, or has a field for the username.
    pub(crate) username: Option<String>,
    pub(crate) fields: Vec<HtmlFormField>,
    pub(crate) submit: &'static str,
    /// Buttons that replace `submit`: the value that each sends as the form's action, and its
    /// label.
    pub(crate) actions: Vec<(&'static str, &'static str)>,
    /// Label of a second button, which previews or tests the form and changes nothing.
    pub(crate) dry_run: Option<&'static str>,
    /// Whether the form has a destructive action, such as deleting an account. Its button is red
    /// then.
    pub(crate) is_danger: bool,
    /// Whether the form's submit button has a less prominent style.
    pub(crate) is_quiet: bool,
    /// Whether the page's script submits the form automatically.
    pub(crate) is_automatic: bool,
    /// Request for a passkey. A browser with scripts sends the passkey's response with the form.
    pub(crate) passkey: Option<(PasskeyFormAction, PasskeyPrompt)>,
}

/// How a form uses a passkey.
#[derive(Debug, Clone, Copy, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum PasskeyFormAction {
    /// The browser creates a passkey.
    Register,
    /// The browser creates a passkey instead of the password that the form asks for.
    Welcome,
    /// A passkey replaces username and password.
    LogIn,
    /// A passkey is the second factor after a password.
    Confirm,
    /// Like `Confirm`, for a user who has neither an authenticator app nor recovery codes. The
    /// form's own button asks for the passkey.
    ConfirmAlone,
}

impl PasskeyFormAction {
    /// Value of the form's attribute `data-passkey`, which `script.js` reads.
    pub(super) fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Input field of a form on a page of the web console.
#[derive(Debug, Default)]
pub(crate) struct HtmlFormField {
    pub(crate) name: String,
    pub(crate) label: String,
    pub(crate) value: String,
    pub(crate) help: Option<String>,
    pub(crate) error: Option<String>,
    pub(crate) input: FormInputType,
    pub(crate) autocomplete: Option<&'static str>,
    pub(crate) is_required: bool,
    /// Minimum length of the new password that the field takes, in characters. `None` for other
    /// fields.
    pub(crate) password_length_min: Option<usize>,
    /// Whether the visitor can type into the field at once after the page has loaded.
    pub(crate) has_focus: bool,
    /// Fingerprint of the form field's original value, with which the server detects an unchanged
    /// field. `None` if the server need not detect that.
    pub(crate) fingerprint: Option<String>,
    /// Heading of the group of fields that begins with this one. `None` if the field continues a
    /// group.
    pub(crate) legend: Option<&'static str>,
    /// Whether the group that begins with this field is folded.
    pub(crate) begins_fold: bool,
    /// Values that the page's script suggests while the visitor types.
    pub(crate) suggestions: Option<SuggestionKind>,
}

/// The values that a form field takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum SuggestionKind {
    Users,
    /// Accounts of every type.
    Accounts,
    Groups,
    /// Accounts and groups.
    Members,
    Departments,
    /// Time zones, which the browser knows itself.
    TimeZones,
}

impl SuggestionKind {
    /// Value of the field's attribute `data-suggest`, and of the parameter `kind`.
    pub(crate) fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Type of the HTML input element of a form field.
#[derive(Debug, Default)]
pub(crate) enum FormInputType {
    #[default]
    Line,
    Lines,
    Password,
    /// Input for a new password, with an indicator of the password's strength.
    NewPassword,
    /// Input for a file upload, which changes the encoding of the form.
    File,
    /// Checkbox. The browser sends its value only if it is selected.
    Checkbox {
        is_checked: bool,
    },
    /// Several checkboxes, as pairs of value and label. The field's value lists the selected ones,
    /// one per line.
    Checkboxes(Vec<(&'static str, &'static str)>),
    /// Selection from a list of choices, which are pairs of value and label.
    Choice(Vec<(String, String)>),
    /// Picker for a date and a time of day, without a time zone.
    DateTime,
    /// Picker for a day.
    Date,
    Color,
}

impl FormInputType {
    /// Creates a selection from pairs of value and label.
    pub(crate) fn choice<'a>(choices: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let to_owned = |(value, label): (&str, &str)| (value.to_owned(), label.to_owned());
        Self::Choice(choices.into_iter().map(to_owned).collect())
    }
}

impl PageForm {
    /// Name of the button of [`dry_run`](Self::dry_run).
    pub(crate) const DRY_RUN: &str = "dry-run";

    /// Creates a form that posts to the URL `to`. `submit` is the label of its button.
    pub(crate) fn new(to: impl Into<String>, submit: &'static str) -> Self {
        Self {
            to: to.into(),
            submit,
            ..Self::default()
        }
    }

    /// Creates a form that is sent by GET, and filters the page that it is on.
    pub(crate) fn search(to: impl Into<String>, submit: &'static str) -> Self {
        Self {
            is_search: true,
            ..Self::new(to, submit)
        }
    }

    /// Creates a form that is sent by GET, and leads to another page.
    pub(crate) fn query(to: impl Into<String>, submit: &'static str) -> Self {
        Self {
            is_query: true,
            ..Self::new(to, submit)
        }
    }

    pub(crate) fn hidden(mut self, name: &'static str, value: impl ToString) -> Self {
        self.hidden.push((name, value.to_string()));
        self
    }

    /// Appends a field, or nothing for `None`.
    pub(crate) fn field(mut self, field: impl Into<Option<HtmlFormField>>) -> Self {
        let field: Option<HtmlFormField> = field.into();
        self.fields.extend(field);
        self
    }

    pub(crate) fn fields(mut self, fields: Vec<HtmlFormField>) -> Self {
        self.fields.extend(fields);
        self
    }

    /// Marks the action as destructive, which makes the button red.
    pub(crate) fn danger(mut self) -> Self {
        self.is_danger = true;
        self
    }

    /// Makes the button less prominent.
    pub(crate) fn quiet(mut self) -> Self {
        self.is_quiet = true;
        self
    }

    pub(super) fn groups(&self) -> Vec<FieldGroup<'_>> {
        FieldGroup::split(&self.fields)
    }

    pub(super) fn has_folds(&self) -> bool {
        self.fields.iter().any(|field| field.begins_fold)
    }

    pub(super) fn has_error(&self) -> bool {
        self.fields.iter().any(|field| field.error.is_some())
    }

    pub(super) fn has_file(&self) -> bool {
        let mut fields = self.fields.iter();
        fields.any(|field| matches!(field.input, FormInputType::File))
    }
}

impl HtmlFormField {
    pub(crate) fn new(name: &str, label: &str, value: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            label: label.to_owned(),
            value: value.into(),
            ..Self::default()
        }
    }

    /// Creates a field for several lines of text.
    pub(crate) fn lines(name: &str, label: &str, value: &str) -> Self {
        Self::new(name, label, value).with_input(FormInputType::Lines)
    }

    /// Creates an empty field that hides its input. `autocomplete` is the HTML attribute.
    pub(crate) fn password(name: &str, label: &str, autocomplete: &'static str) -> Self {
        Self::new(name, label, "")
            .with_input(FormInputType::Password)
            .with_autocomplete(autocomplete)
    }

    pub(crate) fn file(name: &str, label: &str) -> Self {
        Self::new(name, label, "").with_input(FormInputType::File)
    }

    /// Creates a checkbox, which sends `yes` if it is checked.
    pub(crate) fn checkbox(name: &str, label: &str, is_checked: bool) -> Self {
        Self::new(name, label, "yes").with_input(FormInputType::Checkbox { is_checked })
    }

    pub(crate) fn required(mut self) -> Self {
        self.is_required = true;
        self
    }

    pub(crate) fn with_help(mut self, text: impl Into<String>) -> Self {
        self.help = Some(text.into());
        self
    }

    pub(crate) fn with_input(self, input: FormInputType) -> Self {
        Self { input, ..self }
    }

    /// Makes the field a choice among pairs of a value and its label.
    pub(crate) fn with_choices<'a>(
        self,
        choices: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        self.with_input(FormInputType::choice(choices))
    }

    pub(crate) fn with_autocomplete(mut self, token: &'static str) -> Self {
        self.autocomplete = Some(token);
        self
    }

    pub(crate) fn with_suggestions(mut self, kind: SuggestionKind) -> Self {
        self.suggestions = Some(kind);
        self
    }

    /// Value of the HTML attribute `type` for the form field's `input` element. `None` if the field
    /// is another element.
    pub(super) fn kind(&self) -> Option<&'static str> {
        match self.input {
            FormInputType::Line => Some("text"),
            FormInputType::Password | FormInputType::NewPassword => Some("password"),
            FormInputType::File => Some("file"),
            FormInputType::DateTime => Some("datetime-local"),
            FormInputType::Date => Some("date"),
            FormInputType::Color => Some("color"),
            FormInputType::Checkbox { .. } => Some("checkbox"),
            FormInputType::Lines | FormInputType::Choice(_) | FormInputType::Checkboxes(_) => None,
        }
    }

    /// Whether the field is for a username or a code, whose letters a phone must not change.
    pub(super) fn is_verbatim(&self) -> bool {
        self.autocomplete.is_some_and(|autocomplete| {
            autocomplete.starts_with("username") || autocomplete == "one-time-code"
        })
    }

    pub(super) fn is_checked(&self) -> bool {
        matches!(self.input, FormInputType::Checkbox { is_checked: true })
    }

    pub(super) fn is_new_password(&self) -> bool {
        matches!(self.input, FormInputType::NewPassword)
    }

    pub(super) fn choices(&self) -> &[(String, String)] {
        let FormInputType::Choice(choices) = &self.input else {
            return &[];
        };
        choices
    }

    pub(super) fn is_chosen(&self, value: &str) -> bool {
        self.value == value || self.value.lines().any(|line| line == value)
    }

    /// Ids of the HTML elements that describe the form field, for the attribute `aria-describedby`.
    pub(super) fn described_by(&self) -> String {
        let help = self.help.as_ref().map(|_| format!("{}-help", self.name));
        let error = self.error.as_ref().map(|_| format!("{}-error", self.name));
        let all: Vec<_> = help.into_iter().chain(error).collect();
        all.join(" ")
    }

    pub(super) fn rows(&self) -> usize {
        self.value.lines().count().clamp(1, 8) + 1
    }
}
