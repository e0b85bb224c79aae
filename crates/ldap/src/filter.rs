//! Conversion of LDAP search filters to the directory's own filter type.
//!
//! A condition is true, false or undefined (RFC 4511, 4.5.1.7). The negation of an undefined
//! condition is undefined too, so `SearchFilter::Undefined` differs from `match_none()`.
//!
//! A `row` is the definition of an attribute in the schema.

use std::ops::RangeInclusive;

use ldap3_proto::proto::{LdapFilter, LdapMatchingRuleAssertion, LdapSubstringFilter};
use quorid_directory::{
    AttributeNumber, AttributeSyntax, AttributeValue, DEFAULT_HOME_PREFIX, DirectoryObject,
    FAMILY_NAME, LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector, POSIX_NUMBER, REAL_NAME,
    Revision, Schema, SchemaAttribute, SearchFilter, TextDerivation, Time, Username,
    WildcardTextPattern, normalize_text,
};
use quorid_formats::ldap::{PERMANENT_LOCK, canonical_name, dn::Dn};
use quorid_service::ServiceError;

use super::{
    subschema::resolve,
    tree::{DnTarget, LdapTreeLayout},
    values,
};

/// OID of the LDAP matching rule `LDAP_MATCHING_RULE_IN_CHAIN`, which includes members of nested
/// groups.
const IN_CHAIN: &str = "1.2.840.113556.1.4.1941";

/// Rules for the LDAP attributes `givenName`, `sn` and `homeDirectory` of accounts that have no
/// stored value: the server computes the first two from the full name, and the last from the
/// username. The object classes require `sn` and `homeDirectory`, and clients show `givenName` with
/// `sn`.
pub(super) const DEFAULT_GIVEN_NAME: (AttributeNumber, TextDerivation) =
    (REAL_NAME, TextDerivation::WithoutLastWord);
pub(super) const DEFAULT_SURNAME: (AttributeNumber, TextDerivation) =
    (REAL_NAME, TextDerivation::LastWord);
pub(super) const DEFAULT_HOME: (AttributeNumber, TextDerivation) =
    (LOGIN_NAME, TextDerivation::WithPrefix(DEFAULT_HOME_PREFIX));

/// Attributes of password policies that no entry has, in lower case. A condition for them is false
/// instead of undefined, so that `(!(pwdReset=TRUE))` finds everybody.
const WITHOUT_VALUES: [&str; 2] = ["pwdreset", "pwdchangedtime"];

/// Comparison operator of a condition in an LDAP filter.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Comparison {
    Equal,
    AtLeast,
    AtMost,
}

impl Comparison {
    /// Returns the values that satisfy the comparison. The asserted value spans `first` to `last`,
    /// as a second spans many milliseconds. `lowest` and `highest` are the bounds of the type.
    fn range<T: Copy>(self, (first, last): (T, T), (lowest, highest): (T, T)) -> RangeInclusive<T> {
        match self {
            Self::Equal => first..=last,
            Self::AtLeast => first..=highest,
            Self::AtMost => lowest..=last,
        }
    }
}

#[derive(Clone, Copy)]
pub(super) struct LdapFilterConverter<'a> {
    pub(super) schema: &'a Schema,
    pub(super) tree: &'a LdapTreeLayout,
    /// Function that looks up an account or group. It returns `None` if the object does not exist.
    pub(super) find: &'a dyn Fn(&ObjectSelector) -> Result<Option<DirectoryObject>, ServiceError>,
    pub(super) now: Time,
    /// Kinds of objects that the LDAP search can return. The filter considers only attributes of
    /// these kinds.
    pub(super) kinds: &'static [ObjectKind],
}

impl LdapFilterConverter<'_> {
    /// Limits the filter conversion to a search that returns only objects of the given kinds.
    pub(super) fn for_kinds(self, kinds: &'static [ObjectKind]) -> Self {
        Self { kinds, ..self }
    }

    /// Converts an LDAP filter, with all filters nested in it.
    pub(super) fn condition(&self, filter: &LdapFilter) -> Result<SearchFilter, ServiceError> {
        Ok(match filter {
            LdapFilter::And(filters) => {
                // In LDAP, `cn` is the group name of a group, but the full name of a user. A
                // condition for `objectClass` in the same filter decides which one is meant.
                let kinds = filters.iter().find_map(|filter| {
                    let LdapFilter::Equality(name, class) = filter else {
                        return None;
                    };
                    kinds_of(name, class)
                });
                let narrowed = self.for_kinds(kinds.unwrap_or(self.kinds));
                let filters = filters.iter().map(|filter| narrowed.condition(filter));
                SearchFilter::And(filters.collect::<Result<_, _>>()?)
            }
            LdapFilter::Or(filters) => {
                let filters = filters.iter().map(|filter| self.condition(filter));
                SearchFilter::Or(filters.collect::<Result<_, _>>()?)
            }
            LdapFilter::Not(filter) => SearchFilter::Not(Box::new(self.condition(filter)?)),
            LdapFilter::Present(name) => self.present(name),
            LdapFilter::Substring(name, parts) => self.substring_filter(name, parts),
            LdapFilter::Equality(name, value) | LdapFilter::Approx(name, value) => {
                self.comparison_filter(name, value, Comparison::Equal)?
            }
            LdapFilter::GreaterOrEqual(name, value) => {
                self.comparison_filter(name, value, Comparison::AtLeast)?
            }
            LdapFilter::LessOrEqual(name, value) => {
                self.comparison_filter(name, value, Comparison::AtMost)?
            }
            LdapFilter::Extensible(assertion) => self.extensible_filter(assertion)?,
        })
    }

    /// Applies a filter condition to every stored attribute with the LDAP name `name`. There can be
    /// several: `cn` is a different attribute for accounts and groups.
    fn any_attribute(
        &self,
        name: &str,
        condition: impl Fn(&SchemaAttribute) -> SearchFilter,
    ) -> SearchFilter {
        let name = resolve(self.schema, name);
        let rows = || self.schema.by_ldap_name(name);
        let mut conditions: Vec<_> = rows()
            .filter(|row| row.kinds.iter().any(|kind| self.kinds.contains(kind)))
            .map(|row| match row.number {
                // Groups store their `gidNumber` in the same attribute, but have no `uidNumber`.
                POSIX_NUMBER if name.eq_ignore_ascii_case("uidNumber") => {
                    let accounts = SearchFilter::Kinds(ObjectKind::ACCOUNTS);
                    SearchFilter::And(vec![condition(row), accounts])
                }
                _ => condition(row),
            })
            .collect();
        match conditions.len() {
            // A known attribute that these kinds of objects do not have is false. Only an unknown
            // attribute is undefined.
            0 if rows().next().is_some() => match_none(),
            0 if WITHOUT_VALUES.contains(&name.to_ascii_lowercase().as_str()) => match_none(),
            0 => SearchFilter::Undefined,
            1 => conditions.remove(0),
            _ => SearchFilter::Or(conditions),
        }
    }

    /// Filter that matches objects with a stored value of an LDAP attribute.
    fn has_stored(&self, name: &str) -> SearchFilter {
        self.any_attribute(name, |row| SearchFilter::Present {
            attribute: row.number,
        })
    }

    /// Filter that matches accounts with a POSIX number.
    fn posix_accounts(&self) -> SearchFilter {
        self.present("uidNumber")
    }

    /// Converts a presence condition, such as `(mail=*)`.
    fn present(&self, name: &str) -> SearchFilter {
        match resolve(self.schema, name).to_ascii_lowercase().as_str() {
            "objectclass"
            | "entryuuid"
            | "entrydn"
            | "createtimestamp"
            | "modifytimestamp"
            | "entryusn"
            | "structuralobjectclass"
            | "subschemasubentry"
            | "hassubordinates" => match_all(),
            // Every group matches, even one without members.
            "member" | "uniquemember" | "memberuid" => SearchFilter::Kinds(ObjectKind::GROUPS),
            "memberof" => SearchFilter::InAnyGroup,
            // LDAP entries have `sn` and `homeDirectory` even if none is stored, because the server
            // computes the values then.
            "sn" => SearchFilter::Kinds(ObjectKind::USERS),
            "homedirectory" => SearchFilter::Or(vec![self.has_stored(name), self.posix_accounts()]),
            "givenname" => {
                let any_text = || WildcardTextPattern::new("", &[], "");
                self.or_computed(name, self.has_stored(name), any_text)
            }
            "nsaccountlock" | "logindisabled" | "pwdaccountlockedtime" => self.locked_accounts(),
            "shadowexpire" => {
                SearchFilter::And(vec![self.locked_accounts(), self.posix_accounts()])
            }
            _ => self.has_stored(name),
        }
    }

    fn substring_filter(&self, name: &str, parts: &LdapSubstringFilter) -> SearchFilter {
        let like = pattern(parts);
        let stored = self.any_attribute(name, |row| SearchFilter::Like {
            attribute: row.number,
            like: like.clone(),
        });
        self.or_computed(name, stored, || like)
    }

    /// Extends `stored`, a condition for the stored values of the attribute `name`, to the values
    /// that the server computes for `givenName`, `sn` and `homeDirectory`. `like` returns the same
    /// condition as a text pattern. For other attributes, `stored` is returned unchanged.
    fn or_computed(
        &self,
        name: &str,
        stored: SearchFilter,
        like: impl FnOnce() -> WildcardTextPattern,
    ) -> SearchFilter {
        let (applies_to, (attribute, rule)) =
            match resolve(self.schema, name).to_ascii_lowercase().as_str() {
                "givenname" => {
                    let has_family_name = SearchFilter::Present {
                        attribute: FAMILY_NAME,
                    };
                    let has_two_words = SearchFilter::Like {
                        attribute: REAL_NAME,
                        like: WildcardTextPattern::new("", &[" "], ""),
                    };
                    let applies_to =
                        vec![SearchFilter::Not(Box::new(has_family_name)), has_two_words];
                    (SearchFilter::And(applies_to), DEFAULT_GIVEN_NAME)
                }
                "sn" => (SearchFilter::Kinds(ObjectKind::USERS), DEFAULT_SURNAME),
                "homedirectory" => (self.posix_accounts(), DEFAULT_HOME),
                _ => return stored,
            };
        // A computed value is not stored, so the pattern is applied to the attribute from which it
        // is derived.
        let like = like().derived_by(rule);
        let matches_source = SearchFilter::Like { attribute, like };
        let has_none_stored = SearchFilter::Not(Box::new(self.has_stored(name)));
        let computed = SearchFilter::And(vec![applies_to, has_none_stored, matches_source]);
        SearchFilter::Or(vec![stored, computed])
    }

    /// Converts a condition with `=`, `>=` or `<=`. Attributes that the server computes have an arm
    /// each; the last two arms are for stored attributes.
    fn comparison_filter(
        &self,
        name: &str,
        value: &str,
        comparison: Comparison,
    ) -> Result<SearchFilter, ServiceError> {
        let value = value.trim();
        // An LDAP time is compared as a whole second, but stored times are in milliseconds.
        let time_range = || {
            let time = quorid_formats::ldap::parse_time(value)?;
            let whole_second = (time, Time(time.0 + 999));
            Some(comparison.range(whole_second, (Time(0), Time(u64::MAX))))
        };
        let attribute = resolve(self.schema, name).to_ascii_lowercase();
        Ok(match (attribute.as_str(), comparison) {
            ("createtimestamp", _) => {
                time_range().map_or(SearchFilter::Undefined, SearchFilter::Created)
            }
            ("modifytimestamp", _) => {
                time_range().map_or(SearchFilter::Undefined, SearchFilter::Changed)
            }
            ("entryusn", _) => match value.parse().map(Revision) {
                Ok(usn) => SearchFilter::Version(
                    comparison.range((usn, usn), (Revision(0), Revision(u64::MAX))),
                ),
                Err(_) => SearchFilter::Undefined,
            },
            ("objectclass", Comparison::Equal) => self.class_filter(value),
            ("entryuuid", Comparison::Equal) => {
                value.parse().map_or(SearchFilter::Undefined, match_id)
            }
            ("entrydn", Comparison::Equal) => self
                .find_by_dn(value)?
                .map_or(match_none(), |object| match_id(object.id)),
            ("memberof", Comparison::Equal) => self.member_of(value)?,
            ("pwdaccountlockedtime", Comparison::Equal) if value == PERMANENT_LOCK => {
                self.locked_accounts()
            }
            ("nsaccountlock" | "logindisabled", Comparison::Equal)
                if value.eq_ignore_ascii_case("TRUE") =>
            {
                self.locked_accounts()
            }
            // A locked POSIX account shows a `shadowExpire` of 1, and no other entry has the
            // attribute.
            ("shadowexpire", Comparison::Equal) if value == "1" => self.present(name),
            // No entry shows any other value of the attributes that mark a locked account.
            (
                "pwdaccountlockedtime" | "nsaccountlock" | "logindisabled" | "shadowexpire",
                Comparison::Equal,
            ) => match_none(),
            ("member" | "uniquemember", Comparison::Equal) => {
                self.has_member(value, /* at_any_depth */ false)?
            }
            ("memberuid", Comparison::Equal) => {
                let Ok(username) = Username::parse(value) else {
                    return Ok(match_none());
                };
                let account = (self.find)(&ObjectSelector::Username(username))?;
                account.map_or(match_none(), |account| SearchFilter::HasMember {
                    member: account.id,
                    at_any_depth: true,
                })
            }
            (_, Comparison::Equal) => {
                let stored = self.any_attribute(name, |row| self.equality_filter(row, value));
                self.or_computed(name, stored, || WildcardTextPattern::ldap_equality(value))
            }
            _ => self.any_attribute(name, |row| self.value_filter(row, value, comparison)),
        })
    }

    /// Converts an equality condition. Free text is compared by RFC 4518.
    ///
    /// Other values keep the equality of their syntax, and only the condition's text is normalized.
    /// Apps log a user in as the entry that they find, so `strasse` must not also find `straße`.
    fn equality_filter(&self, row: &SchemaAttribute, text: &str) -> SearchFilter {
        if is_free_text(row) {
            return SearchFilter::Like {
                attribute: row.number,
                like: WildcardTextPattern::ldap_equality(text),
            };
        }
        // The text is tried as the client sent it. If it is invalid or has whitespace, its
        // normalized form is tried too.
        let as_typed = self.value_filter(row, text, Comparison::Equal);
        let is_valid = matches!(as_typed, SearchFilter::Equal { .. });
        if is_valid && !text.contains(char::is_whitespace) {
            return as_typed;
        }
        let normalized = normalize_text(text);
        if normalized == text {
            return as_typed;
        }
        let normalized = self.value_filter(row, &normalized, Comparison::Equal);
        if is_valid {
            SearchFilter::Or(vec![as_typed, normalized])
        } else {
            normalized
        }
    }

    /// Converts the comparison of an attribute with a value to a filter. If no object can have the
    /// value, the filter is still valid, so that its negation matches: `(!(uidNumber=0))` finds all
    /// accounts with a number.
    fn value_filter(
        &self,
        row: &SchemaAttribute,
        text: &str,
        comparison: Comparison,
    ) -> SearchFilter {
        if row.syntax == AttributeSyntax::PosixNumber {
            let number = text.trim().parse().map(AttributeValue::Number);
            return number.map_or(SearchFilter::Undefined, |number| {
                operator_filter(row, number, comparison)
            });
        }
        // `or_search_value` accepts invisible and damaged characters, which old values may contain.
        match values::parse_value(self.tree, row, text).or_else(|error| error.or_search_value(text))
        {
            Ok(value) => operator_filter(row, value, comparison),
            // The text is not a valid value of the attribute. For a flag or a time, the condition
            // is then undefined. Other values never equal it, but can be ordered against it.
            Err(_) if [AttributeSyntax::Flag, AttributeSyntax::Time].contains(&row.syntax) => {
                SearchFilter::Undefined
            }
            Err(_) if comparison == Comparison::Equal => match_none(),
            Err(_) => operator_filter(row, AttributeValue::Text(text.to_owned()), comparison),
        }
    }

    /// Filter that matches accounts that are disabled, expired or not valid yet.
    fn locked_accounts(&self) -> SearchFilter {
        let now = || values::time_value(self.now);
        let disabled = || AttributeValue::Text("true".to_owned());
        SearchFilter::Or(vec![
            self.any_attribute("disabled", |row| {
                operator_filter(row, disabled(), Comparison::Equal)
            }),
            self.any_attribute("valid-from", |row| {
                operator_filter(row, now(), Comparison::AtLeast)
            }),
            self.any_attribute("expires", |row| {
                operator_filter(row, now(), Comparison::AtMost)
            }),
        ])
    }

    /// Filter that matches the accounts or groups with an LDAP object class.
    fn class_filter(&self, class: &str) -> SearchFilter {
        let having = |kinds, name: &str| {
            SearchFilter::And(vec![SearchFilter::Kinds(kinds), self.present(name)])
        };
        match class.to_ascii_lowercase().as_str() {
            "top" => match_all(),
            "person" | "organizationalperson" | "inetorgperson" => {
                SearchFilter::Kinds(ObjectKind::USERS)
            }
            "account" => SearchFilter::Kinds(&[ObjectKind::Service]),
            "posixaccount" | "shadowaccount" => having(ObjectKind::ACCOUNTS, "uidNumber"),
            "ldappublickey" => having(ObjectKind::ACCOUNTS, "sshPublicKey"),
            "groupofnames" | "groupofuniquenames" => SearchFilter::Kinds(ObjectKind::GROUPS),
            "posixgroup" => having(ObjectKind::GROUPS, "gidNumber"),
            _ => match_none(),
        }
    }

    fn extensible_filter(
        &self,
        assertion: &LdapMatchingRuleAssertion,
    ) -> Result<SearchFilter, ServiceError> {
        let value = &assertion.match_value;
        let (Some(name), rule) = (&assertion.type_, assertion.matching_rule.as_deref()) else {
            return Ok(SearchFilter::Undefined);
        };
        let rule = rule.unwrap_or_default().to_ascii_lowercase();
        let attribute = resolve(self.schema, name).to_ascii_lowercase();
        match (attribute.as_str(), rule.as_str()) {
            ("member" | "uniquemember", IN_CHAIN) => {
                self.has_member(value, /* at_any_depth */ true)
            }
            ("memberof", IN_CHAIN) => self.member_of(value),
            // All comparisons of this server ignore case, so each of these LDAP matching rules is
            // the same as a test for equality. The empty text stands for an omitted rule.
            (
                _,
                ""
                | "caseignorematch"
                | "2.5.13.2"
                | "caseignoreia5match"
                | "1.3.6.1.4.1.1466.109.114.2"
                | "distinguishednamematch"
                | "2.5.13.1",
            ) => self.comparison_filter(name, value, Comparison::Equal),
            _ => Ok(SearchFilter::Undefined),
        }
    }

    /// Filter that matches the direct and indirect members of the group with this DN.
    fn member_of(&self, group: &str) -> Result<SearchFilter, ServiceError> {
        let group = self
            .find_by_dn(group)?
            .filter(|object| object.kind == ObjectKind::Group);
        Ok(group.map_or(match_none(), |group| SearchFilter::MemberOf {
            group: group.id,
            at_any_depth: true,
        }))
    }

    /// Filter that matches the groups that contain the account or group with this DN.
    fn has_member(&self, member: &str, at_any_depth: bool) -> Result<SearchFilter, ServiceError> {
        let member = self.find_by_dn(member)?;
        let filter = member.map(|member| SearchFilter::HasMember {
            member: member.id,
            at_any_depth,
        });
        Ok(filter.unwrap_or_else(match_none))
    }

    /// Returns the account or group to which a DN refers. `None` if the object does not exist.
    fn find_by_dn(&self, dn: &str) -> Result<Option<DirectoryObject>, ServiceError> {
        let target = Dn::parse(dn).map(|dn| self.tree.entry_kind(&dn));
        let Ok(DnTarget::Object(unit, selector)) = target else {
            return Ok(None);
        };
        let found = (self.find)(&selector)?;
        Ok(found.filter(|object| object.kind == unit.kind()))
    }
}

/// Kinds of objects with the LDAP object class `class`. `None` if the filter condition is not for
/// `objectClass`, or the class does not narrow the kind.
fn kinds_of(name: &str, class: &str) -> Option<&'static [ObjectKind]> {
    if !canonical_name(name).eq_ignore_ascii_case("objectClass") {
        return None;
    }
    match class.trim().to_ascii_lowercase().as_str() {
        "person" | "organizationalperson" | "inetorgperson" => Some(ObjectKind::USERS),
        "posixaccount" | "shadowaccount" | "ldappublickey" => Some(ObjectKind::ACCOUNTS),
        "groupofnames" | "groupofuniquenames" | "posixgroup" => Some(ObjectKind::GROUPS),
        _ => None,
    }
}

/// Whether an attribute holds free text, such as a full name or a description. A unique attribute
/// does not count, because it identifies an entry.
pub(super) fn is_free_text(row: &SchemaAttribute) -> bool {
    use AttributeSyntax::{Gecos, Line, RealName, Text};
    !row.unique && matches!(row.syntax, RealName | Line { .. } | Text { .. } | Gecos)
}

/// Creates the filter that compares the stored attribute `row` with a parsed value.
fn operator_filter(
    row: &SchemaAttribute,
    value: AttributeValue,
    comparison: Comparison,
) -> SearchFilter {
    let attribute = row.number;
    let (from, to) = match comparison {
        Comparison::Equal => return SearchFilter::equal(attribute, value),
        Comparison::AtLeast => (Some(value), None),
        Comparison::AtMost => (None, Some(value)),
    };
    SearchFilter::Between {
        attribute,
        from,
        to,
    }
}

fn match_all() -> SearchFilter {
    SearchFilter::And(Vec::new())
}

/// Filter that no object matches.
fn match_none() -> SearchFilter {
    SearchFilter::Or(Vec::new())
}

fn match_id(id: ObjectId) -> SearchFilter {
    SearchFilter::Ids([id].into())
}

/// Converts an LDAP substring filter to a text pattern.
pub(super) fn pattern(parts: &LdapSubstringFilter) -> WildcardTextPattern {
    let text = |part: &Option<String>| part.clone().unwrap_or_default();
    let middle: Vec<_> = parts.any.iter().map(String::as_str).collect();
    WildcardTextPattern::ldap_substrings(&text(&parts.initial), &middle, &text(&parts.final_))
}
