//! Text and JSON output for single sign-on apps.

use std::future::ready;

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountName, Group, Read};
use serde::Serialize;

use super::secret::SecretRecord;
use crate::{
    builtin::Names,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::{self, Fields, SERVICE, by_name},
};

/// Usual names of the attributes that make a service account an app. [`Names`] translates requests and responses.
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

/// The groups whose members may open apps. Everybody may open an app that no group lists.
#[derive(Debug)]
pub(super) struct AllowedGroupsByApp(Vec<Group>);

impl AllowedGroupsByApp {
    /// Finds the groups with access to each app. Reads all groups, because the directory cannot
    /// search groups by app.
    pub(super) async fn read(context: &Context, read: Read) -> CommandResult<Self> {
        let names = Names::read(&context.client, read).await?;
        let opens_apps =
            |group: &Group| ready(!record::values(&group.attributes, OPENS_APP).is_empty());
        let groups = context.client.groups(read).map_ok(|mut group| {
            names.normalize(&mut group.attributes);
            group
        });
        Ok(Self(groups.try_filter(opens_apps).try_collect().await?))
    }

    pub(super) fn groups_of(&self, app_id: &str) -> impl Iterator<Item = &Group> {
        let apps = |attributes| record::values(attributes, OPENS_APP).iter();
        self.0
            .iter()
            .filter(move |group| apps(&group.attributes).any(|id| id == app_id))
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

impl SsoAppCliOutput {
    pub(super) fn new(account: Account, access: &AllowedGroupsByApp) -> Self {
        let groups = access.groups_of(&account.id);
        let groups = groups.map(|group| group.group_name.clone()).collect();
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

    pub(super) fn rows(&self, secrets: &[SecretRecord]) -> Fields {
        let yes = |flag| if flag { "yes" } else { "" };
        let mut rows = Fields::default();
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
        rows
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
pub(super) async fn find(name: &str, read: Read, context: &Context) -> CommandResult<Account> {
    let mut account = context
        .client
        .get_account(&AccountName::meant_by(name), read)
        .await?;
    Names::read(&context.client, read)
        .await?
        .normalize(&mut account.attributes);
    match is_app(&account) {
        true => Ok(account),
        false => {
            let name = &account.login_name;
            let failure =
                CommandFailure::usage(format!("`{name}` is not an app: it has no redirect URI"));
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
