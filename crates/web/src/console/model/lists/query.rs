//! The filters and the order of a list of accounts or groups, as the parameters of its URL give
//! them.

use quorid_directory::{
    AttributeValue, DEPARTMENT, DirectoryObject, ObjectKind, SearchFilter, Time,
    WildcardTextPattern,
};
use quorid_service::{Reader, ServiceError};

use super::{
    ListKind,
    columns::{AccountState, ListColumn},
};
use crate::{console::model::subject::find_group, html::forms::FormValues};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Attributes that a search compares with its text.
const SEARCHED: [&str; 6] = [
    "login_name",
    "real_name",
    "family_name",
    "mail",
    "group_name",
    "description",
];

/// Condition on the day of an account's last login.
#[derive(Debug, Clone, Copy)]
pub(super) enum LastLogin {
    WithinDays(u64),
    /// Needs a recorded login. An account without one may be new, or may have logged in before
    /// logins were recorded.
    OverDaysAgo(u64),
    NoneRecorded,
}

impl LastLogin {
    /// Choices of the filter: the parameter's value, the message id of its label, and its
    /// condition.
    pub(super) const CHOICES: [(&'static str, &'static str, Self); 6] = [
        ("7", "desk-within-7-days", Self::WithinDays(7)),
        ("30", "desk-within-30-days", Self::WithinDays(30)),
        ("not-30", "desk-over-30-days", Self::OverDaysAgo(30)),
        ("not-90", "desk-over-90-days", Self::OverDaysAgo(90)),
        ("not-365", "desk-over-a-year", Self::OverDaysAgo(365)),
        ("none", "desk-none-recorded", Self::NoneRecorded),
    ];

    fn filter(self, now: Time) -> SearchFilter {
        let within = |days: u64| {
            SearchFilter::LoggedInSince(Time(now.0.saturating_sub(days * DAY_MS)).day())
        };
        // Every recorded login is after time 0, so this matches the accounts that have one.
        let recorded = SearchFilter::LoggedInSince(Time(0));
        match self {
            Self::WithinDays(days) => within(days),
            Self::OverDaysAgo(days) => {
                SearchFilter::And(vec![recorded, SearchFilter::Not(Box::new(within(days)))])
            }
            Self::NoneRecorded => SearchFilter::Not(Box::new(recorded)),
        }
    }
}

/// The objects that a list shows, and their order. An empty string means no filter.
#[derive(Debug, Clone, Default)]
pub(super) struct ListQuery {
    pub(super) kind: ListKind,
    /// Whether accounts of every type match, as in the search for a group's members.
    pub(super) includes_all_accounts: bool,
    /// Parts of names or email addresses, in any order.
    pub(super) text: String,
    pub(super) group: String,
    pub(super) department: String,
    pub(super) state: Option<AccountState>,
    /// A value of [`LastLogin::CHOICES`].
    pub(super) last_login: String,
    pub(super) sort: Option<ListColumn>,
    pub(super) is_descending: bool,
    /// Whether the search examines the whole directory, however long that takes.
    pub(super) is_complete: bool,
}

impl ListQuery {
    pub(super) fn parse(parameters: &FormValues, kind: ListKind) -> Self {
        let text = |name| parameters.get(name).trim().to_owned();
        Self {
            kind,
            includes_all_accounts: false,
            text: text("q"),
            group: text("group"),
            department: text("department"),
            state: AccountState::parse(parameters.get("state")),
            last_login: text("login"),
            sort: ListColumn::parse(parameters.get("sort")),
            is_descending: parameters.get("order") == "descending",
            // Service accounts are few among many users, so a partial search would find almost
            // none.
            is_complete: parameters.get("complete") == "yes" || kind == ListKind::ServiceAccounts,
        }
    }

    pub(super) fn lists_groups(&self) -> bool {
        self.kind == ListKind::Groups
    }

    pub(super) fn has_conditions(&self) -> bool {
        let texts = [&self.text, &self.group, &self.department, &self.last_login];
        self.state.is_some() || texts.iter().any(|text| !text.is_empty())
    }

    /// The column by which the list is sorted: the chosen one, or else the name. `None` for a text
    /// search without a chosen column, which lists the best matches first.
    pub(super) fn sorted_by(&self) -> Option<ListColumn> {
        let name = if self.lists_groups() {
            ListColumn::GroupName
        } else {
            ListColumn::Username
        };
        self.sort.or(self.text.is_empty().then_some(name))
    }

    /// The parameters that choose the order of the list.
    pub(super) fn order_parameters(&self) -> Vec<(&'static str, String)> {
        let sort = self.sort.map(|column| ("sort", column.as_str().to_owned()));
        let order = self
            .is_descending
            .then(|| ("order", "descending".to_owned()));
        sort.into_iter().chain(order).collect()
    }

    /// Encodes the parameters of the list, followed by `more`, as a query string.
    pub(super) fn encode(&self, more: &[(&str, &str)]) -> String {
        let filters = [
            ("q", self.text.as_str()),
            ("group", &self.group),
            ("department", &self.department),
            ("state", self.state.map_or("", AccountState::as_str)),
            ("login", &self.last_login),
            ("complete", if self.is_complete { "yes" } else { "" }),
        ];
        form_urlencoded::Serializer::new(String::new())
            .extend_pairs(filters.iter().filter(|(_, value)| !value.is_empty()))
            .extend_pairs(self.order_parameters())
            .extend_pairs(more)
            .finish()
    }

    pub(super) fn url(&self, more: &[(&str, &str)]) -> String {
        self.kind.url().with_query(self.encode(more))
    }

    /// The conditions of the list as a search filter, except those that `accepts` checks. `None` if
    /// `self.group` names a group that does not exist.
    pub(super) fn filter(&self, reader: &Reader) -> Result<Option<SearchFilter>, ServiceError> {
        let kinds = if self.includes_all_accounts {
            ObjectKind::ACCOUNTS
        } else {
            self.kind.object_kinds()
        };
        let mut filter = vec![SearchFilter::Kinds(kinds)];
        filter.extend(self.word_filters(reader, kinds));
        if !self.group.is_empty() {
            let Some(group) = find_group(reader, &self.group)? else {
                return Ok(None);
            };
            filter.push(SearchFilter::MemberOf {
                group: group.id,
                at_any_depth: true,
            });
        }
        if !self.department.is_empty() {
            filter.push(SearchFilter::equal(
                DEPARTMENT,
                AttributeValue::Text(self.department.clone()),
            ));
        }
        let last_login = LastLogin::CHOICES
            .iter()
            .find(|(value, ..)| *value == self.last_login);
        filter.extend(last_login.map(|(.., condition)| condition.filter(reader.now())));
        Ok(Some(SearchFilter::And(filter)))
    }

    /// Returns a filter for each word of the text, which one of the `SEARCHED` attributes must
    /// match.
    fn word_filters(&self, reader: &Reader, kinds: &[ObjectKind]) -> Vec<SearchFilter> {
        let mut filters = Vec::new();
        for word in WildcardTextPattern::search_words(&self.text) {
            let attributes = SEARCHED
                .iter()
                .filter_map(|name| reader.schema().by_name(name).ok())
                .filter(|attribute| attribute.kinds.iter().any(|kind| kinds.contains(kind)));
            let alternatives = attributes.map(|attribute| {
                let like = SearchFilter::Like {
                    attribute: attribute.number,
                    like: word.clone(),
                };
                if kinds == ObjectKind::USERS && !reader.shows_of_users(attribute.number) {
                    // The visitor may not see this attribute of other users, so only their own
                    // account can match. Stating this lets the search use the index.
                    let own = SearchFilter::Ids(reader.own_id().into_iter().collect());
                    return SearchFilter::And(vec![own, like]);
                }
                like
            });
            filters.push(SearchFilter::Or(alternatives.collect()));
        }
        filters
    }

    /// Checks the conditions that no search filter expresses: an account's type and state.
    pub(super) fn accepts(&self, reader: &Reader, object: &DirectoryObject) -> bool {
        (self.includes_all_accounts || ListKind::for_object(object) == Some(self.kind))
            && (self.state.is_none() || self.state == AccountState::for_account(reader, object))
    }
}
