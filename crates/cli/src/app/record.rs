//! Text and JSON output for single sign-on apps.

use std::{collections::BTreeMap, pin::pin};

use futures_util::StreamExt as _;
use quorid_api::{Account, AccountName, Read};
use serde::Serialize;

use super::secret::ClientSecretMetadataOutput;
use crate::{
    context::CliClientAndOutput,
    errors::{CommandFailure, CommandResult},
    record::{self, NameValueTextTable, SERVICE, by_name},
};

/// Names of the attributes that make a service account an app.
pub(super) const REDIRECT_URI: &str = "redirect_uri";
pub(super) const LOGOUT_URI: &str = "logout_uri";
pub(super) const LOGOUT_NOTICE_ADDRESS: &str = "logout_notice_address";
pub(super) const APP_ADDRESS: &str = "app_address";
pub(super) const APP_NAME: &str = "app_name";
pub(super) const PUBLIC_CLIENT: &str = "public_client";
pub(super) const ASKS_CONSENT: &str = "asks_consent";
pub(super) const ID_TOKEN_LIFETIME: &str = "id_token_lifetime";
pub(super) const SIGNING_ALGORITHM: &str = "signing_algorithm";
/// Name of the group attribute that lists the apps to which the group's members may log in.
pub(super) const OPENS_APP: &str = "opens_app";

/// A group that grants its members access to single sign-on apps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupGrantingAppAccess {
    pub(super) id: String,
    pub(super) name: String,
}

/// Groups whose members may open an app, by the id of the app's service account. Everybody may open an app without such
/// groups.
#[derive(Debug, Default)]
pub(super) struct AllowedGroupsByApp(BTreeMap<String, Vec<GroupGrantingAppAccess>>);

impl AllowedGroupsByApp {
    /// Finds the groups with access to each app. Reads all groups, because the directory cannot
    /// search groups by app.
    pub(super) async fn read(context: &CliClientAndOutput, read: Read) -> CommandResult<Self> {
        let mut access = Self::default();
        let mut groups = pin!(context.client.groups(read));
        while let Some(group) = groups.next().await {
            let group = group?;
            let apps = group.attributes.iter().filter(|it| it.name == OPENS_APP);
            for app in apps.flat_map(|it| &it.values) {
                access
                    .0
                    .entry(app.clone())
                    .or_default()
                    .push(GroupGrantingAppAccess {
                        id: group.id.clone(),
                        name: group.group_name.clone(),
                    });
            }
        }
        Ok(access)
    }

    pub(super) fn groups_of(&self, app_id: &str) -> &[GroupGrantingAppAccess] {
        self.0.get(app_id).map_or(&[], Vec::as_slice)
    }
}

/// An app, as its service account describes it.
#[derive(Debug, Serialize)]
pub(super) struct SsoAppCliOutput {
    /// Name of the app, which is its client id.
    pub(super) name: String,
    id: String,
    pub(super) display_name: String,
    pub(super) address: String,
    redirect_uris: Vec<String>,
    logout_uris: Vec<String>,
    logout_notice_address: String,
    /// Whether the app is a public OAuth client, which cannot store a client secret safely.
    public: bool,
    /// Whether users must consent before the app gets their data.
    consent: bool,
    /// Time for which the app's ID tokens are valid, such as `8h`. Empty for the default.
    id_token_lifetime: String,
    /// Name of the algorithm that signs the app's tokens. Empty for the default.
    signing_algorithm: String,
    disabled: bool,
    /// Names of the groups whose members may open the app. Empty if everybody may.
    groups: Vec<String>,
}

/// JSON output for an app with its client secrets, and the revision of the directory.
#[derive(Serialize)]
struct SsoAppJsonOutput<'a> {
    #[serde(flatten)]
    record: &'a SsoAppCliOutput,
    secrets: &'a [ClientSecretMetadataOutput],
    revision: u64,
}

impl SsoAppCliOutput {
    pub(super) fn new(account: Account, access: &AllowedGroupsByApp) -> Self {
        let groups = access.groups_of(&account.id).iter();
        let groups = groups.map(|group| group.name.clone()).collect();
        let mut attributes = by_name(account.attributes);
        let mut all = |name: &str| attributes.remove(name).unwrap_or_default();
        let mut first = |name: &str| all(name).into_iter().next().unwrap_or_default();
        Self {
            name: account.login_name,
            id: account.id,
            display_name: first(APP_NAME),
            address: first(APP_ADDRESS),
            logout_notice_address: first(LOGOUT_NOTICE_ADDRESS),
            public: first(PUBLIC_CLIENT) == "true",
            consent: first(ASKS_CONSENT) == "true",
            id_token_lifetime: first(ID_TOKEN_LIFETIME),
            signing_algorithm: first(SIGNING_ALGORITHM),
            disabled: first("disabled") == "true",
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            groups,
        }
    }

    /// Describes who may open the app.
    pub(super) fn open_to(&self) -> String {
        open_to(&self.groups)
    }

    pub(super) fn show(
        &self,
        secrets: &[ClientSecretMetadataOutput],
        context: &CliClientAndOutput,
    ) -> CommandResult {
        if context.out.is_json() {
            return context.out.json(&SsoAppJsonOutput {
                record: self,
                secrets,
                revision: context.client.session_revision(),
            });
        }
        let yes = |flag| if flag { "yes" } else { "" };
        let mut rows = NameValueTextTable::default();
        rows.push("id", &self.id);
        rows.push("client id", &self.name);
        rows.push("display name", &self.display_name);
        rows.push("address", &self.address);
        rows.all("redirect URI", &self.redirect_uris);
        rows.all("logout URI", &self.logout_uris);
        rows.push("logout notice", &self.logout_notice_address);
        rows.push("open to", &self.open_to());
        rows.push("public client", yes(self.public));
        rows.push("asks consent", yes(self.consent));
        rows.push("ID token lifetime", &self.id_token_lifetime);
        rows.push("signing algorithm", &self.signing_algorithm);
        rows.push("disabled", yes(self.disabled));
        for secret in secrets {
            rows.push("client secret", &secret.to_text());
        }
        context.out.line(rows.to_text())
    }
}

/// Describes who may open an app with these groups.
pub(super) fn open_to(groups: &[String]) -> String {
    match groups {
        [] => "everybody".to_owned(),
        groups => groups.join(", "),
    }
}

/// Finds an app by its name. Fails if the account is not an app.
pub(super) async fn find(
    name: &str,
    read: Read,
    context: &CliClientAndOutput,
) -> CommandResult<Account> {
    let account = context
        .client
        .get_account(&AccountName::meant_by(name), read)
        .await?;
    match is_app(&account) {
        true => Ok(account),
        false => {
            let name = &account.login_name;
            let failure =
                CommandFailure::usage(format!("`{name}` is no app: it has no redirect URI"));
            Err(failure.hint("quorid app list"))
        }
    }
}

/// Whether an account is an app.
pub(super) fn is_app(account: &Account) -> bool {
    account.kind == SERVICE && !values(account, REDIRECT_URI).is_empty()
}

/// Values of an attribute of an account.
pub(super) fn values<'a>(account: &'a Account, attribute: &str) -> &'a [String] {
    record::values(&account.attributes, attribute)
}

/// Refers to an account by its id, so that API calls still find it if it is renamed meanwhile.
pub(super) fn account_name(account: &Account) -> AccountName {
    AccountName::meant_by(&account.id)
}
