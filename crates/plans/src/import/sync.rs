//! An import whose file is the truth for the persons and groups that it owns.
//!
//! The file owns what it has ever named, by `managed_by`. Those of its persons who are missing are disabled, and leave its groups.
//!
//! **Invariant:** a run reads and matches its whole file before its first change, and enables only those whom its source
//! has disabled.

mod privileges;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io::BufRead,
    pin::pin,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Group, GroupName, MemberChanges, MemberName,
    Read, UpdateAccount, UpdateGroup,
};
use quorid_directory::{
    AccountBar, AttributeNumber, AttributeSyntax, DISABLED, LoginName, MANAGED_BY, MEMBER_RULE,
    MIGRATED_STATE, MemberRule, Schema, is_true,
};
use quorid_formats::{
    SERVICE,
    account::ParsedAccount,
    columns::AccountField,
    entries::normal_name,
    lines::{AccountImportFileReader, ParsedImportLine},
    without_hashes,
};
use quorid_runtime::seams::{Clock as _, SystemClock};

pub(super) use self::privileges::PrivilegedRules;
use self::privileges::Privileges;
use super::{
    Import,
    accounts::AccountImporter,
    difference::is_reference,
    report::{Recorder, Report},
};
use crate::{Error, Result, members::change_members, names::values, rule};

/// The `migrated_state` of a person whom a run has disabled. No other person is enabled when she returns.
const ABSENT: &str = "absent";
const EMPLOYEE_NUMBER: &str = "employee_number";
/// Attributes that an empty field does not remove, because they identify a person or keep her out.
const KEPT: [&str; 4] = [EMPLOYEE_NUMBER, "external_id", "valid_from", "expires"];

/// A file that was read to its end without an error.
pub struct Source {
    /// Value of `managed_by`.
    owner: String,
    lines: Vec<Line>,
    has_groups: bool,
}

struct Line {
    number: u64,
    bytes: u64,
    person: ParsedAccount,
}

impl Source {
    /// Reads a whole file. One bad line refuses it, because its person would count as missing.
    pub fn read(
        name: &str,
        reader: &mut AccountImportFileReader<'_, impl BufRead>,
    ) -> Result<Self> {
        if reader.others.is_some() {
            return Err(
                Error::invalid("only CSV and JSON files can be synchronised")
                    .hint("quorid migrate"),
            );
        }
        reader.is_strict = true;
        let fields = reader.header_fields();
        let mut lines = Vec::new();
        for line in reader {
            let ParsedImportLine {
                number,
                bytes,
                content,
            } = line.map_err(|error| Error::input(error.to_string()))?;
            let mut person =
                content.map_err(|bad| bad_line(number, &without_hashes(&bad.message)))?;
            if person.id.is_none() && person.login_name.is_empty() {
                return Err(bad_line(number, "it has neither an id nor a login_name"));
            }
            if let Err(why) = LoginName::parse(&person.login_name)
                && !person.login_name.is_empty()
            {
                return Err(bad_line(number, &why.to_string()));
            }
            clear_empty(&mut person, &fields);
            lines.push(Line {
                number,
                bytes,
                person,
            });
        }
        if lines.is_empty() {
            return Err(Error::input(
                "the file lists nobody: has the export failed?",
            ));
        }
        Ok(Self {
            owner: format!("import:{name}"),
            has_groups: fields.contains(&AccountField::Groups)
                || lines.iter().any(|line| !line.person.groups.is_empty()),
            lines,
        })
    }
}

/// Lets the empty fields of a line remove the values on which rules can depend.
fn clear_empty(person: &mut ParsedAccount, fields: &[AccountField<'_>]) {
    for field in fields {
        if let AccountField::Attribute(row) = field
            && MemberRule::may_name(row)
            && !KEPT.contains(&&*row.name)
            && person
                .invalid_attributes
                .iter()
                .all(|name| *name != row.name)
            && values(&person.attributes, &row.name).is_empty()
        {
            person.cleared.push(row.name.to_string());
        }
    }
}

/// The access that one person loses.
#[derive(Debug, Default)]
pub struct Loss {
    /// Whether her account is disabled, or stops being valid.
    pub is_disabled: bool,
    /// Names of the groups that she leaves, also by their rules.
    pub groups: BTreeSet<String>,
}

/// The difference between a file and the directory.
pub struct Plan {
    /// The persons who lose something, by their present login names.
    pub losses: BTreeMap<String, Loss>,
    source: Source,
    privileges: Privileges,
    closed_rules: PrivilegedRules,
    /// Number of the file's persons who exist and may log in.
    active: usize,
    /// The edits that keep persons out, by their ids. They are sent apart from the lines, which may be rejected.
    exits: BTreeMap<String, Vec<AttributeEdit>>,
    /// Members to remove, by the id of their group.
    removals: BTreeMap<String, MemberChanges>,
    /// Keys of the groups that the file names.
    named_groups: BTreeSet<String>,
}

impl Plan {
    /// Compares a file with the directory, and changes nothing.
    pub async fn new(import: &Import, mut source: Source) -> Result<Self> {
        let schema = &import.schema;
        let accounts: Vec<_> = import
            .client
            .accounts(Read::Linearizable)
            .try_collect()
            .await?;
        let groups: Vec<_> = import
            .client
            .groups(Read::Linearizable)
            .try_collect()
            .await?;
        let listed = match_lines(schema, &mut source, &accounts)?;
        let named_groups = source.lines.iter().flat_map(|line| &line.person.groups);
        let mut plan = Self {
            losses: BTreeMap::new(),
            privileges: Privileges::read(&import.client, &groups).await?,
            named_groups: named_groups.map(|name| group_key(name)).collect(),
            source,
            active: 0,
            exits: BTreeMap::new(),
            closed_rules: PrivilegedRules::default(),
            removals: BTreeMap::new(),
        };
        let mut rules = Vec::new();
        for group in &groups {
            rules.extend(rule::stored(schema, &group.attributes)?.map(|rule| (group, rule)));
        }
        plan.closed_rules = plan.privileges.rules(&rules);
        let matched = BTreeSet::from_iter(listed.values());
        for (index, line) in plan.source.lines.iter().enumerate() {
            if !matched.contains(&index) {
                plan.privileges
                    .check_new(line.number, &line.person.groups)?;
            }
        }
        let mut ids: HashMap<_, _> = accounts
            .iter()
            .map(|account| (account.login_name.clone(), account.id.as_str()))
            .collect();
        ids.extend(listed.iter().map(|(id, index)| {
            (
                normal_name(&plan.source.lines[*index].person.login_name),
                *id,
            )
        }));
        let mut owned = HashMap::new();
        for account in accounts.iter().filter(|account| account.kind != SERVICE) {
            let line = listed.get(account.id.as_str()).copied();
            if line.is_some() || text(schema, &account.attributes, MANAGED_BY) == plan.source.owner
            {
                owned.insert(account.id.as_str(), line);
                plan.compare_person(schema, account, line, &rules, &ids)?;
            }
        }
        for group in &groups {
            let is_owned = text(schema, &group.attributes, MANAGED_BY) == plan.source.owner
                && !has_rule(schema, group);
            if plan.source.has_groups && (is_owned || plan.adopts(schema, group)) {
                plan.compare_members(import, group, &owned).await?;
            }
        }
        Ok(plan)
    }

    /// Refuses a plan by which more than two persons and more than a tenth lose something, or anybody a role, unless so many are
    /// approved. This is stricter than the brake of deliveries, because nothing else notices a file that ends early after a whole line.
    pub fn check_brake(&self, approved: usize) -> Result {
        let count = self.losses.len();
        let privileged = self
            .losses
            .iter()
            .find(|(name, loss)| self.privileges.is_affected(name, loss));
        let what = match privileged {
            _ if count <= approved => return Ok(()),
            Some((name, _)) => format!("`{name}` would lose a role"),
            None if count <= (self.active / 10).max(2) => return Ok(()),
            None => format!("{count} persons would be disabled or leave a group"),
        };
        Err(
            Error::input(format!("{what}: is the file complete?")).hint(format!(
                "read the list of --dry-run, then add --approve {count}"
            )),
        )
    }

    /// Sends what restricts, and then imports the lines.
    pub async fn run<R: Report>(
        mut self,
        import: &Import,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let disabled = self.restrict(import).await?;
        // The whole line may give no role, and then keeps her out by itself.
        for Line { person, .. } in &mut self.source.lines {
            if person
                .id
                .is_some_and(|id| disabled.contains(&id.to_string()))
            {
                end_absence(&import.schema, person);
            }
        }
        let lines = std::mem::take(&mut self.source.lines)
            .into_iter()
            .map(|line| {
                Ok(ParsedImportLine {
                    number: line.number,
                    bytes: line.bytes,
                    content: Ok(line.person),
                })
            });
        let mut importer = AccountImporter::new(import);
        importer.closed_rules = std::mem::take(&mut self.closed_rules);
        import
            .run_by(importer, stream::iter(lines), None, report)
            .await?;
        Ok(self.adopt_groups(import).await?)
    }

    /// `ids` has the id for each login name.
    fn compare_person(
        &mut self,
        schema: &Schema,
        account: &Account,
        line: Option<usize>,
        rules: &[(&Group, MemberRule)],
        ids: &HashMap<String, &str>,
    ) -> Result {
        let mut loss = Loss::default();
        let exit = if let Some(index) = line {
            let Line { number, person, .. } = &self.source.lines[index];
            let before = rule::numbered(schema, &account.attributes);
            let mut after = before.clone();
            after.retain(|number, _| {
                person
                    .cleared
                    .iter()
                    .all(|name| *name != schema.name(*number).name)
            });
            // A line names a manager by login name, and a rule by id.
            let mut stated = person.attributes.clone();
            let references = stated
                .iter_mut()
                .filter(|attribute| is_reference(schema, attribute));
            for value in references.flat_map(|attribute| &mut attribute.values) {
                if let Some(id) = ids.get(&normal_name(value)) {
                    *value = (*id).to_owned();
                }
            }
            after.extend(rule::numbered(schema, &stated));
            let joined = rules
                .iter()
                .filter(|(_, rule)| !rule.matches(&before) && rule.matches(&after));
            for group in joined
                .map(|(group, _)| &group.group_name)
                .chain(&person.groups)
            {
                self.privileges
                    .check_joining(*number, &account.login_name, group)?;
            }
            let left = rules
                .iter()
                .filter(|(_, rule)| rule.matches(&before) && !rule.matches(&after));
            loss.groups
                .extend(left.map(|(group, _)| group.group_name.clone()));
            barring(schema, &person.attributes)
        } else {
            absence(schema)
        };
        if is_true(text(schema, &account.attributes, DISABLED)) {
            return Ok(());
        }
        let is_active = barring(schema, &account.attributes).is_empty();
        self.active += usize::from(is_active);
        // A line that repeats a past end is no loss.
        let repeats =
            |edit: &AttributeEdit| !is_active && edit.attribute != schema.name(DISABLED).name;
        loss.is_disabled = !exit.iter().all(repeats);
        if loss.is_disabled {
            self.exits.insert(account.id.clone(), exit);
        }
        if loss.is_disabled || !loss.groups.is_empty() {
            self.losses.insert(account.login_name.clone(), loss);
        }
        Ok(())
    }

    /// Finds the permanent members whose lines do not name a group. `owned` has the line of each of the file's persons, by id.
    async fn compare_members(
        &mut self,
        import: &Import,
        group: &Group,
        owned: &HashMap<&str, Option<usize>>,
    ) -> Result {
        let key = group_key(&group.group_name);
        let is_named_in = |index: usize| {
            self.source.lines[index]
                .person
                .groups
                .iter()
                .any(|name| group_key(name) == key)
        };
        let mut members = pin!(
            import
                .client
                .members(GroupName::meant_by(&group.id), Read::Linearizable)
        );
        while let Some(member) = members.try_next().await? {
            if let Some(line) = owned.get(member.id.as_str())
                && !line.is_some_and(is_named_in)
                && member.end_time.is_none()
            {
                let removals = self.removals.entry(group.id.clone()).or_default();
                removals
                    .remove
                    .push(MemberName::Account(AccountName::meant_by(&member.id)));
                self.losses
                    .entry(member.login_name)
                    .or_default()
                    .groups
                    .insert(group.group_name.clone());
            }
        }
        Ok(())
    }

    fn adopts(&self, schema: &Schema, group: &Group) -> bool {
        text(schema, &group.attributes, MANAGED_BY).is_empty()
            && !has_rule(schema, group)
            && self.named_groups.contains(&group_key(&group.group_name))
    }

    /// Returns the ids of those who were disabled in place of their edits.
    async fn restrict(&self, import: &Import) -> Result<BTreeSet<String>> {
        let disablings =
            stream::iter(&self.exits).map(|(id, edits)| self.keep_out(import, id, edits));
        let disabled: Vec<_> = disablings
            .buffer_unordered(import.in_flight)
            .try_collect()
            .await?;
        for (group, members) in &self.removals {
            change_members(&import.client, group, members.clone()).await?;
        }
        Ok(disabled.into_iter().flatten().collect())
    }

    /// Rules can name `expires` and `valid_from`. If these edits cannot be shown to give no role, the person is disabled instead,
    /// and her id is returned.
    async fn keep_out(
        &self,
        import: &Import,
        id: &str,
        edits: &[AttributeEdit],
    ) -> Result<Option<String>> {
        let Import { client, schema, .. } = import;
        let change = |edits| UpdateAccount {
            edits,
            ..UpdateAccount::of(AccountName::meant_by(id))
        };
        let checked = self
            .closed_rules
            .check(client, schema, change(edits.to_vec()))
            .await;
        if let Ok(checked) = checked
            && client.update_account(checked).await.is_ok()
        {
            return Ok(None);
        }
        client.update_account(change(absence(schema))).await?;
        Ok(Some(id.to_owned()))
    }

    /// Marks the groups that the file names, so that a later file without their names still empties them.
    async fn adopt_groups(&self, import: &Import) -> Result {
        let groups: Vec<_> = import
            .client
            .groups(Read::Linearizable)
            .try_collect()
            .await?;
        for group in groups
            .iter()
            .filter(|group| self.adopts(&import.schema, group))
        {
            let change = UpdateGroup {
                group: GroupName::meant_by(&group.id),
                etag: None,
                edits: vec![set(&import.schema, MANAGED_BY, &self.source.owner)],
                request_id: None,
            };
            import.client.update_group(change).await?;
        }
        Ok(())
    }
}

/// Finds the account of each line by its id, its employee number or its login name, and lets the line claim it. Returns the
/// index of each account's line, by the account's id.
fn match_lines<'a>(
    schema: &Schema,
    source: &mut Source,
    accounts: &'a [Account],
) -> Result<HashMap<&'a str, usize>> {
    let index_by = |key: fn(&Account) -> Option<String>| -> HashMap<_, _> {
        accounts
            .iter()
            .filter_map(|account| Some((key(account)?, account)))
            .collect()
    };
    let by_id = index_by(|account| Some(account.id.clone()));
    let by_number = index_by(|account| employee_number(&account.attributes));
    let by_name = index_by(|account| Some(account.login_name.clone()));
    let mut listed = HashMap::new();
    let mut seen = HashMap::new();
    for (index, line) in source.lines.iter_mut().enumerate() {
        let person = &mut line.person;
        let name = normal_name(&person.login_name);
        let number = employee_number(&person.attributes);
        let identified = person
            .id
            .and_then(|id| by_id.get(&id.to_string()))
            .or_else(|| by_number.get(number.as_ref()?));
        let account = identified.or_else(|| by_name.get(&name)).copied();
        let keys = [
            ("person", account.map(|account| account.id.clone())),
            ("login name", Some(name).filter(|name| !name.is_empty())),
            ("employee number", number.clone()),
        ];
        for (what, key) in keys {
            if let Some(earlier) = key.and_then(|key| seen.insert((what, key), line.number)) {
                return Err(bad_line(
                    line.number,
                    &format!("line {earlier} has the same {what}"),
                ));
            }
        }
        if person.service == Some(true) || account.is_some_and(|account| account.kind == SERVICE) {
            return Err(bad_line(
                line.number,
                "it names a service, and only persons are synchronised",
            ));
        }
        if let Some(account) = account {
            let name = &account.login_name;
            let owner = text(schema, &account.attributes, MANAGED_BY);
            if !["", &source.owner].contains(&owner) {
                return Err(bad_line(
                    line.number,
                    &format!("`{name}` is managed by {owner}"),
                ));
            }
            // A successor with the name of a leaver must not get her account.
            if identified.is_none()
                && number.is_some()
                && employee_number(&account.attributes).is_some()
            {
                return Err(bad_line(
                    line.number,
                    &format!("the account `{name}` has another employee number"),
                ));
            }
            listed.insert(account.id.as_str(), index);
        }
        claim(schema, &source.owner, person, account);
    }
    Ok(listed)
}

/// Lets a line mark its account, and enable it if an earlier run has disabled it.
fn claim(schema: &Schema, owner: &str, person: &mut ParsedAccount, account: Option<&Account>) {
    let name = |attribute| schema.name(attribute).name.into_owned();
    let marks = [MANAGED_BY, MIGRATED_STATE].map(name);
    person
        .attributes
        .retain(|attribute| !marks.contains(&attribute.name));
    person.attributes.push(Attribute {
        name: name(MANAGED_BY),
        values: vec![owner.to_owned()],
    });
    let Some(account) = account else {
        return;
    };
    person.id = account.id.parse().ok();
    if text(schema, &account.attributes, MIGRATED_STATE) == ABSENT {
        end_absence(schema, person);
    }
}

/// Lets a line undo [`absence`].
fn end_absence(schema: &Schema, person: &mut ParsedAccount) {
    let name = |attribute| schema.name(attribute).name.into_owned();
    person.cleared.push(name(MIGRATED_STATE));
    if text(schema, &person.attributes, DISABLED).is_empty() {
        person.cleared.push(name(DISABLED));
    }
}

fn text<'a>(schema: &Schema, attributes: &'a [Attribute], number: AttributeNumber) -> &'a str {
    values(attributes, &schema.name(number).name)
        .first()
        .map_or("", String::as_str)
}

fn set(schema: &Schema, number: AttributeNumber, value: &str) -> AttributeEdit {
    AttributeEdit::replace(&schema.name(number).name, [value.to_owned()])
}

/// The edits that disable a person until a file lists her again.
fn absence(schema: &Schema) -> Vec<AttributeEdit> {
    vec![
        set(schema, DISABLED, "true"),
        set(schema, MIGRATED_STATE, ABSENT),
    ]
}

/// Those of the values that keep a person from logging in now, as edits.
fn barring(schema: &Schema, attributes: &[Attribute]) -> Vec<AttributeEdit> {
    let now = SystemClock.now();
    let bar = |attribute: &Attribute| {
        let row = schema.by_name(&attribute.name).ok()?;
        let value = row.syntax.parse(attribute.values.first()?).ok()?;
        let text = value.as_text()?;
        AccountBar::of(|number| if number == row.number { text } else { "" }, now)?;
        Some(set(schema, row.number, text))
    };
    attributes.iter().filter_map(bar).collect()
}

fn has_rule(schema: &Schema, group: &Group) -> bool {
    !text(schema, &group.attributes, MEMBER_RULE).is_empty()
}

fn employee_number(attributes: &[Attribute]) -> Option<String> {
    Some(
        values(attributes, EMPLOYEE_NUMBER)
            .first()?
            .trim()
            .to_ascii_lowercase(),
    )
}

fn group_key(name: &str) -> String {
    let normal = AttributeSyntax::GroupName.parse(name);
    normal
        .map_or_else(|_| name.to_owned(), |name| name.to_string())
        .to_ascii_lowercase()
}

fn bad_line(number: u64, why: &str) -> Error {
    Error::input(format!("line {number}: {why}"))
}
