//! Actions on several accounts of a list: invite, disable, enable, add to a group, delete, export.

use futures_util::{StreamExt as _, stream};
use http::StatusCode;
use quorid_admin::groups::members::change_members;
use quorid_api::{AccountName, Client, Draft, MemberChanges, MemberName};
use quorid_directory::{
    AttributeValue, DISABLED, DirectoryObject, EditAction, GroupMemberEdits, ObjectKind,
    ObjectSelector, Role,
};
use quorid_formats::{KIND, SERVICE, attributes};
use quorid_languages::Language;
use quorid_service::{Reader, ServiceError};
use strum::{EnumIter, EnumString, IntoEnumIterator as _, IntoStaticStr};
use tokio::time::Instant;

use super::{ListKind, PAGE, query::ListQuery, scan};
use crate::{
    console::{
        Reply,
        accounts::invitations,
        apps::reports,
        groups::{memberships, review},
        model::{
            fields,
            subject::{account_selectors, find_group},
        },
        visit::Visit,
    },
    html::{
        forms::{ACTION, FormValues},
        page::{
            HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection, SuggestionKind,
            truncation_notice,
        },
        problem,
    },
};

/// Maximum number of accounts in a selection. Their ids fit into one form.
const ACCOUNTS_MAX: usize = 1_000;
/// Number of accounts that are changed concurrently.
const IN_FLIGHT: usize = 16;

/// An action on the selected accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
enum SelectionAction {
    /// This action comes first, because Enter in the group field presses the first button.
    #[strum(serialize = "add")]
    AddToGroup,
    Export,
    /// Has no limit on the number of accounts.
    Invite,
    Enable,
    Disable,
    Delete,
}

impl SelectionAction {
    fn is_destructive(self) -> bool {
        matches!(self, Self::Disable | Self::Delete)
    }

    /// Id of the message for the button.
    fn label(self) -> &'static str {
        match self {
            Self::Export => "desk-export",
            Self::AddToGroup => "desk-add-to-group",
            Self::Disable => "desk-disable",
            Self::Enable => "desk-enable",
            Self::Delete => "desk-delete",
            Self::Invite => "desk-send-invitation",
        }
    }

    fn past_tense(self) -> &'static str {
        match self {
            Self::Export => "exported",
            Self::AddToGroup => "added to the group",
            Self::Disable => "disabled",
            Self::Enable => "enabled",
            Self::Delete => "deleted",
            Self::Invite => "invited",
        }
    }
}

/// Creates the form below a list. The checkboxes in the list's rows belong to it.
pub(super) fn form(visit: &Visit, query: &ListQuery) -> PageForm {
    let language = visit.language;
    let can_invite = query.kind == ListKind::Users && visit.web.email().is_some();
    let actions = SelectionAction::iter()
        .filter(|action| *action != SelectionAction::Invite || can_invite)
        .map(|action| (action.into(), language.text(action.label())));
    let scope = HtmlFormField::new("scope", language.text("desk-apply-to"), "").with_choices([
        ("selected", language.text("desk-selected")),
        ("all", language.text("desk-all-matching")),
    ]);
    let group = HtmlFormField::new("to-group", language.text("desk-target-group"), "")
        .with_suggestions(SuggestionKind::Groups);
    PageForm {
        id: Some("selection"),
        to: query.kind.selection_url().into(),
        hidden: vec![("list", query.encode(&[]))],
        fields: vec![scope, group],
        actions: actions.collect(),
        ..PageForm::default()
    }
}

/// Executes the action of the form. Destructive actions, and changes to accounts that the visitor
/// has not seen, are confirmed first.
pub(crate) async fn act(visit: &Visit, kind: ListKind) -> Result<Reply, ServiceError> {
    let form = &visit.form;
    // The hidden field `list` has the query string of the list on which the form was.
    let query = ListQuery::parse(&FormValues::parse(form.get("list").as_bytes()), kind);
    let page = Page::new("Selected users").link("Back to the list", query.url(&[]));
    let reject = |page: Page, why: &str| {
        Ok(Reply::Page(
            page.invalid_input(format!("Nothing was changed: {why}.")),
        ))
    };
    if !visit.has(Role::UserManager) {
        let text = "Nothing was changed: only user managers can do this.";
        return Ok(page.error(StatusCode::FORBIDDEN, text).into());
    }
    let action = match form.get(ACTION).parse() {
        Ok(SelectionAction::Invite) => return invite(visit, &query).await,
        Ok(action) => action,
        Err(_) => return reject(page, "choose an action"),
    };
    // Find the accounts and the target group. `group` is `Some` only for `AddToGroup`.
    let reader = visit.reader().await?;
    let is_all = form.get("scope") == "all";
    let accounts = if is_all {
        all_matching(&reader, &query).await?
    } else {
        selected(&reader, kind, form)?
    };
    let is_for_group = action == SelectionAction::AddToGroup;
    let named_group = find_group(&reader, form.get("to-group"))?;
    let group = if is_for_group { named_group } else { None };
    if accounts.is_empty() {
        return reject(page, "no user is selected");
    }
    if accounts.len() > ACCOUNTS_MAX {
        let why = "more than 1,000 users match; narrow the filters, or use the command line";
        return reject(page, why);
    }
    if is_for_group && group.is_none() {
        return reject(page, "enter the name of an existing group");
    }
    if action == SelectionAction::Export {
        let records = export(&reader, &accounts).await?;
        return Ok(Reply::csv("accounts.csv", records));
    }
    drop(reader);
    let needs_confirmation = is_all || action.is_destructive();
    if needs_confirmation && form.find("confirmed").is_none() {
        let (own_account, accounts): (Vec<_>, Vec<_>) = accounts
            .into_iter()
            .partition(|account| would_lock_out(visit, action, account));
        if accounts.is_empty() {
            let why = "only your own account is selected; make this change on your account's page";
            return reject(page, why);
        }
        // Collect the changes in a draft without making them, to show their effects on access.
        let client = visit.client();
        let draft = Draft::default();
        let drafted =
            draft_action(&client.drafting(&draft), action, group.as_ref(), &accounts).await;
        let mut effects = reports::effects(&client, &draft, drafted).await;
        if action.is_destructive() {
            effects.items.extend(review::lost_owners(visit, &accounts)?);
        }
        let mut confirmation = confirmation(form, &query, action, &accounts);
        if !own_account.is_empty() {
            confirmation = confirmation.fact("Skipped", "Your own account");
        }
        return Ok(Reply::Page(page.section(effects).section(confirmation)));
    }
    // Make the change: one request for a group, or else one for each account.
    let failures = match group {
        Some(group) => match add_to_group(visit, &group, &accounts).await {
            Ok(()) => Vec::new(),
            Err(error) if problem::is_session_ended(&error) => return Err(error),
            Err(error) => return Ok(page.service_error(&error).into()),
        },
        None => change_each(visit, action, &accounts).await,
    };
    Ok(outcome(page, action, accounts.len(), &failures).into())
}

/// Whether an action would lock the visitor out.
fn would_lock_out(visit: &Visit, action: SelectionAction, account: &DirectoryObject) -> bool {
    account.id == visit.visitor.account.id && action.is_destructive()
}

/// Invites the selected accounts at once, or all that match after a confirmation.
async fn invite(visit: &Visit, query: &ListQuery) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let action = invitations::Action::Invite;
    if visit.form.get("scope") != "all" {
        let accounts = selected(&reader, query.kind, &visit.form)?;
        let accounts = account_selectors(accounts.iter().map(|account| account.id));
        drop(reader);
        return invitations::execute(visit, action, &accounts).await;
    }
    let accounts = match query.filter(&reader)? {
        Some(filter) => {
            invitations::matching(&reader, filter, |account| query.accepts(&reader, account))
                .await?
        }
        None => Vec::new(),
    };
    drop(reader);
    let hidden = ["list", ACTION, "scope"].map(|name| (name, visit.form.get(name).to_owned()));
    let form = PageForm {
        to: query.kind.selection_url().into(),
        hidden: hidden.into(),
        ..PageForm::default()
    };
    invitations::confirm(visit, action, &accounts, form).await
}

/// Returns the selected accounts, except those that were deleted or have left the list meanwhile.
fn selected(
    reader: &Reader,
    kind: ListKind,
    form: &FormValues,
) -> Result<Vec<DirectoryObject>, ServiceError> {
    // A list sends one field `id` for each checkbox. A confirmation sends one with all ids,
    // separated by spaces.
    let ids = form
        .all("id")
        .flat_map(|ids| ids.split(' '))
        .filter_map(|id| id.parse().ok());
    // One more than the maximum lets `act` tell that there are too many.
    let found = ids
        .take(ACCOUNTS_MAX + 1)
        .map(|id| reader.find(&ObjectSelector::AccountId(id)));
    let mut accounts: Vec<_> = found
        .filter_map(Result::transpose)
        .collect::<Result<_, _>>()?;
    accounts.retain(|account| ListKind::for_object(account) == Some(kind));
    Ok(accounts)
}

/// Returns the accounts on all pages of a list, up to one more than the maximum.
async fn all_matching(
    reader: &Reader,
    query: &ListQuery,
) -> Result<Vec<DirectoryObject>, ServiceError> {
    let query = ListQuery {
        is_complete: true,
        ..query.clone()
    };
    Ok(match query.filter(reader)? {
        Some(filter) => {
            scan::find(reader, &query, filter, None, ACCOUNTS_MAX + 1)
                .await?
                .objects
        }
        None => Vec::new(),
    })
}

/// Creates the section that names the accounts of an action. Its form has their ids, so that
/// accounts which match only later are not affected.
fn confirmation(
    form: &FormValues,
    query: &ListQuery,
    action: SelectionAction,
    accounts: &[DirectoryObject],
) -> PageSection {
    let label = action.label();
    let past_tense = action.past_tense();
    let names: Vec<_> = accounts
        .iter()
        .take(PAGE)
        .map(DirectoryObject::username)
        .collect();
    let more = if accounts.len() > PAGE {
        format!(", and {} more", accounts.len() - PAGE)
    } else {
        String::new()
    };
    let ids: Vec<_> = accounts
        .iter()
        .map(|account| account.id.to_string())
        .collect();
    let mut section = PageSection::new(&format!("{} will be {past_tense}", count(accounts.len())))
        .lead("Nothing has been changed yet.")
        .fact("Users", names.join(", ") + &more);
    if action == SelectionAction::AddToGroup {
        section = section.fact("Group", form.get("to-group"));
    }
    section.form(PageForm {
        hidden: vec![
            ("list", form.get("list").to_owned()),
            (ACTION, form.get(ACTION).to_owned()),
            ("to-group", form.get("to-group").to_owned()),
            ("id", ids.join(" ")),
            ("confirmed", "yes".to_owned()),
        ],
        is_danger: action.is_destructive(),
        ..PageForm::new(query.kind.selection_url(), Language::ENGLISH.text(label))
    })
}

/// Adds the changes of an action to a draft. `drafting` is a client that only collects changes,
/// without making them. `group` is `Some` only for `AddToGroup`.
async fn draft_action(
    drafting: &Client,
    action: SelectionAction,
    group: Option<&DirectoryObject>,
    accounts: &[DirectoryObject],
) -> quorid_admin::Result {
    let name = |account: &DirectoryObject| AccountName::Id(account.id.uuid());
    if let Some(group) = group {
        let add = accounts.iter().map(name).map(MemberName::Account).collect();
        let changes = MemberChanges {
            add,
            remove: Vec::new(),
        };
        return Ok(change_members(drafting, &group.id.to_string(), changes).await?);
    }
    // The action is `Delete`, `Disable` or `Enable`: `act` has handled the others.
    for account in accounts {
        if action == SelectionAction::Delete {
            reports::draft_deletion(drafting, account).await?;
        } else {
            reports::draft_disabling(drafting, account, action == SelectionAction::Disable).await?;
        }
    }
    Ok(())
}

async fn add_to_group(
    visit: &Visit,
    group: &DirectoryObject,
    accounts: &[DirectoryObject],
) -> Result<(), ServiceError> {
    let members = GroupMemberEdits {
        add: account_selectors(accounts.iter().map(|account| account.id)),
        remove: Vec::new(),
    };
    memberships::edit_members(visit, ObjectSelector::GroupId(group.id), members).await
}

/// Disables, enables or deletes each account. Returns the usernames of those that could not be
/// changed, with the reasons.
async fn change_each(
    visit: &Visit,
    action: SelectionAction,
    accounts: &[DirectoryObject],
) -> Vec<Failure> {
    let changes: Vec<_> = accounts
        .iter()
        .map(|account| change(visit, action, account))
        .collect();
    let outcomes: Vec<_> = stream::iter(changes).buffered(IN_FLIGHT).collect().await;
    let failures = accounts
        .iter()
        .zip(outcomes)
        .filter_map(|(account, outcome)| {
            Some(Failure {
                username: account.username().to_owned(),
                reason: outcome.err()?.to_string(),
            })
        });
    failures.collect()
}

/// An account that could not be changed.
struct Failure {
    username: String,
    reason: String,
}

/// Why an action was not applied to one of the selected accounts.
#[derive(Debug, thiserror::Error)]
enum ChangeError {
    #[error("This is your own account. Make this change on your account's page.")]
    OwnAccount,
    #[error("{}", problem::text(.0))]
    Service(ServiceError),
}

/// Deletes, disables or enables one account. No other action gets here.
async fn change(
    visit: &Visit,
    action: SelectionAction,
    account: &DirectoryObject,
) -> Result<(), ChangeError> {
    if would_lock_out(visit, action, account) {
        return Err(ChangeError::OwnAccount);
    }
    let target = ObjectSelector::AccountId(account.id);
    let result = if action == SelectionAction::Delete {
        visit.delete(target, None).await
    } else {
        let is_disabled = action == SelectionAction::Disable;
        let value = AttributeValue::Text(is_disabled.to_string());
        let replace = EditAction::Replace(vec![value]);
        visit.edit(target, DISABLED, replace).await
    };
    result.map_err(ChangeError::Service)
}

/// Adds to the page how many of the `selected` accounts were changed, and lists the failures.
fn outcome(page: Page, action: SelectionAction, selected: usize, failures: &[Failure]) -> Page {
    let text = format!(
        "{} {}.",
        count(selected - failures.len()),
        action.past_tense()
    );
    if failures.is_empty() {
        return page.with_success(&text);
    }
    let rows = failures
        .iter()
        .take(PAGE)
        .map(|Failure { username, reason }| {
            vec![HtmlTableCell::text(username), HtmlTableCell::text(reason)]
        });
    let section = PageSection::new("Failures")
        .lead(truncation_notice(failures.len(), PAGE))
        .table(HtmlTable::new(&["Username", "Reason"], "", rows));
    page.error(
        StatusCode::OK,
        format!("{text} It failed for {}.", count(failures.len())),
    )
    .section(section)
}

fn count(accounts: usize) -> String {
    format!("{accounts} user{}", if accounts == 1 { "" } else { "s" })
}

/// Turns accounts into records of CSV that an import reads.
async fn export(
    reader: &Reader,
    accounts: &[DirectoryObject],
) -> Result<Vec<Vec<String>>, ServiceError> {
    let names = attributes(reader.schema()).map(|row| &*row.name);
    let mut records = vec![names.chain([KIND, "id"]).map(str::to_owned).collect()];
    let mut last_yield = Instant::now();
    for account in accounts {
        let cells =
            attributes(reader.schema()).map(|row| fields::format_values(reader, row, account));
        let mut cells = cells.collect::<Result<Vec<_>, ServiceError>>()?;
        // The column `KIND` is empty for a user.
        let kind = if account.kind == ObjectKind::Service {
            SERVICE
        } else {
            ""
        };
        cells.extend([kind.to_owned(), account.id.to_string()]);
        records.push(cells);
        reader.yield_after_long_work(&mut last_yield).await;
    }
    Ok(records)
}
