//! The filter of the page *Events*: its query parameters and its form.

use std::collections::BTreeMap;

use jiff::civil::Date;
use quorid_directory::{
    ObjectSelector, Rejection, Role, Username,
    events::{EventKind, Outcome},
};
use quorid_service::{EventQuery, ServiceError};

use crate::{
    console::visit::Visit,
    html::page::{FormInputType, HtmlFormField, PageForm, SuggestionKind},
    url::{Url, encode_query},
};

pub(super) const USER: &str = "user";
pub(super) const APP: &str = "app";
pub(super) const TYPE: &str = "type";
const OUTCOME: &str = "outcome";
const ADDRESS: &str = "ip_address";
const FROM: &str = "from";
const TO: &str = "to";
const PARAMETERS: [&str; 7] = [USER, APP, TYPE, OUTCOME, ADDRESS, FROM, TO];

/// Value of [`TYPE`] that stands for [`EventKind::LOGINS`].
pub(super) const LOGINS: &str = "logins";

const NO_USER: &str = "No user has this username or email address.";
const NO_APP: &str = "No app has this name.";
const NO_CHOICE: &str = "Choose an entry from the list.";
const NO_DATE: &str = "Enter a date such as 2026-03-31.";

/// The conditions that a visitor has entered.
pub(super) struct Filter<'a> {
    visit: &'a Visit,
    /// The valid conditions.
    pub(super) query: EventQuery,
    /// The message for each invalid parameter.
    errors: BTreeMap<&'static str, &'static str>,
}

impl<'a> Filter<'a> {
    pub(super) async fn parse(visit: &'a Visit) -> Result<Self, ServiceError> {
        let typed = visit.query.get(USER).trim();
        let user = if typed.contains('@') {
            let authenticator = visit.service().authenticator();
            let username = authenticator.resolve_username(&visit.caller, typed).await?;
            username.map(ObjectSelector::Username)
        } else {
            selector(typed)
        };
        let mut filter = Self {
            visit,
            query: EventQuery::default(),
            errors: BTreeMap::new(),
        };
        let date = |text: &str| text.parse::<Date>().ok();
        let from = filter.read(FROM, NO_DATE, date);
        let to = filter.read(TO, NO_DATE, date);
        if from.zip(to).is_some_and(|(from, to)| to < from) {
            filter.errors.insert(TO, "This is before the first day.");
        }
        let no_address = "Enter an IP address such as 192.0.2.7.";
        // The last day is included, so the period ends when the next one begins.
        let day_after = to.and_then(|to| to.tomorrow().ok());
        filter.query = EventQuery {
            account: filter.read(USER, NO_USER, |_| user.clone()),
            app: filter.read(APP, NO_APP, selector),
            address: filter.read(ADDRESS, no_address, |text| text.parse().ok()),
            kinds: filter.read(TYPE, NO_CHOICE, kinds).unwrap_or_default(),
            outcome: filter.read(OUTCOME, NO_CHOICE, Outcome::parse),
            since: from.map(|day| visit.zone.start_of(day)),
            until: day_after.map(|day| visit.zone.start_of(day)),
        };
        Ok(filter)
    }

    /// Parses a parameter unless it is empty. Records `error` for it if it is invalid.
    fn read<T>(
        &mut self,
        name: &'static str,
        error: &'static str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let text = self.visit.query.get(name).trim();
        if text.is_empty() {
            return None;
        }
        let value = parse(text);
        if value.is_none() {
            self.errors.insert(name, error);
        }
        value
    }

    pub(super) fn has_errors(&self) -> bool {
        !self.errors.is_empty()
    }

    /// Marks the field with the name that a search has not found. Returns any other error.
    pub(super) fn mark_unknown_name(&mut self, error: ServiceError) -> Result<(), ServiceError> {
        if let ServiceError::Rejected {
            rejection: Rejection::NotFound { object },
            ..
        } = &error
        {
            if self.query.account.as_ref() == Some(object) {
                self.errors.insert(USER, NO_USER);
            }
            if self.query.app.as_ref() == Some(object) {
                self.errors.insert(APP, NO_APP);
            }
        }
        if self.has_errors() {
            Ok(())
        } else {
            Err(error)
        }
    }

    pub(super) fn form(&self) -> PageForm {
        let field = |name: &str, label: &str| HtmlFormField {
            error: self.errors.get(name).map(|error| (*error).to_owned()),
            ..HtmlFormField::new(name, label, self.visit.query.get(name))
        };
        let each_kind = EventKind::ALL
            .iter()
            .map(|kind| (kind.as_str(), kind.label()));
        let types = [("", "any"), (LOGINS, "all logins and tokens")];
        let outcomes = [("", "any"), ("success", "success"), ("failure", "failure")];
        let is_admin = self.visit.has(Role::Operator);
        PageForm::search(Url::Events, "Search")
            .field(field(USER, "User").with_suggestions(SuggestionKind::Accounts))
            .field(field(APP, "App or API"))
            .field(field(TYPE, "Type").with_choices(types.into_iter().chain(each_kind)))
            .field(field(OUTCOME, "Outcome").with_choices(outcomes))
            .field(field(FROM, "From").with_input(FormInputType::Date))
            .field(field(TO, "To").with_input(FormInputType::Date))
            .field(is_admin.then(|| field(ADDRESS, "IP address")))
    }

    /// Returns the URL of the page with this filter and additional parameters.
    pub(super) fn url(&self, additional: &[(&str, &str)]) -> String {
        let mut parameters = PARAMETERS
            .map(|name| (name, self.visit.query.get(name)))
            .to_vec();
        parameters.retain(|(_, value)| !value.is_empty());
        parameters.extend_from_slice(additional);
        Url::Events.with_query(encode_query(&parameters))
    }
}

/// Parses the id or the username of an account.
fn selector(text: &str) -> Option<ObjectSelector> {
    match text.parse() {
        Ok(id) => Some(ObjectSelector::AccountId(id)),
        Err(_) => Username::parse(text).ok().map(ObjectSelector::Username),
    }
}

fn kinds(text: &str) -> Option<Vec<EventKind>> {
    if text == LOGINS {
        return Some(EventKind::LOGINS.to_vec());
    }
    EventKind::parse(text).map(|kind| vec![kind])
}
