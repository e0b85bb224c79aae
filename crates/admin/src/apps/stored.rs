//! Reads the service account of an app, an API or an M2M app.

use quorid_api::{Account, AccountName, Client, Code, Error as ApiError, Read, Reason};
use quorid_directory::{AttributeValue, DirectoryObject, Schema, admin_api, is_oauth_client};
use quorid_formats::SERVICE;

use super::attribute::{API_ADDRESS, CALLS_API, CLIENT_ALIAS};
use crate::{
    Error, ErrorKind, Result,
    model::{
        names,
        names::{Names, single_value},
    },
};

/// Finds an app, an API or an M2M app by its name. Fails for other accounts.
pub async fn find(name: &str, read: Read, client: &Client) -> Result<Account> {
    let mut account = client
        .get_account(&AccountName::meant_by(name), read)
        .await?;
    Names::read(client, read)
        .await?
        .normalize(&mut account.attributes);
    if is_client(&account) {
        Ok(account)
    } else {
        let name = &account.login_name;
        let failure = Error::invalid(format!(
            "`{name}` is not an app: it has no redirect URI, is not an API, and does not call one"
        ));
        Err(failure.hint("quorid app list"))
    }
}

/// Reads an account, with the default names of attributes. `None` if it does not exist.
pub async fn get(
    name: &AccountName,
    read: Read,
    names: &Names,
    client: &Client,
) -> Result<Option<Account>, ApiError> {
    match client.get_account(name, read).await {
        Ok(mut account) => {
            names.normalize(&mut account.attributes);
            Ok(Some(account))
        }
        Err(ApiError::Rejected(why)) if why.code == Code::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// The error for a name that belongs to no app.
pub(crate) fn not_found(name: &str) -> Error {
    let why = format!("there is no app `{name}`");
    Error::new(ErrorKind::NotFound(Reason::AccountNotFound), why).hint("quorid app list")
}

/// Like [`get`], for a name or an id in `calls_api`, which may be that of the built-in admin API.
pub async fn get_api(
    reference: &str,
    read: Read,
    names: &Names,
    client: &Client,
) -> Result<Option<Account>, ApiError> {
    if reference != admin_api::NAME && reference.parse() != Ok(admin_api::ID) {
        return get(&AccountName::meant_by(reference), read, names, client).await;
    }
    Ok(Some(Account {
        id: admin_api::ID.to_string(),
        login_name: admin_api::NAME.to_owned(),
        kind: SERVICE.to_owned(),
        attributes: vec![single_value(API_ADDRESS, admin_api::PATH)],
        ..Account::default()
    }))
}

/// Reads the APIs that an app calls, without deleted ones.
pub async fn called_apis(
    app: &Account,
    read: Read,
    names: &Names,
    client: &Client,
) -> Result<Vec<Account>, ApiError> {
    let mut apis = Vec::new();
    for id in values(app, CALLS_API) {
        apis.extend(get_api(id, read, names, client).await?);
    }
    Ok(apis)
}

/// Names of the APIs that an app calls. An API that is not in `apis`, such as a deleted one, is
/// shown by its id.
pub fn call_names(app: &Account, apis: &[Account]) -> Vec<String> {
    let name = |id: &String| {
        let api = apis.iter().find(|api| api.id == *id);
        api.map_or(id, |api| &api.login_name).clone()
    };
    values(app, CALLS_API).iter().map(name).collect()
}

/// The client id to give to an app: its first alias, or its name.
pub fn client_id(app: &Account) -> &str {
    values(app, CLIENT_ALIAS).first().unwrap_or(&app.login_name)
}

/// Whether an account is an app, an API or an M2M app.
pub fn is_client(account: &Account) -> bool {
    account.kind == SERVICE && is_oauth_client(&to_service(account))
}

/// The built-in attributes of an account, in the form that the rules of the directory take.
pub fn to_service(account: &Account) -> DirectoryObject {
    let attributes = account.attributes.iter().filter_map(|attribute| {
        let row = Schema::builtin().by_builtin_name(&attribute.name)?;
        let values = attribute.values.iter().cloned().map(AttributeValue::Text);
        Some((row.number, values.collect()))
    });
    DirectoryObject::draft_service(attributes.collect())
}

/// Values of an attribute of an account.
pub fn values<'a>(account: &'a Account, attribute: &str) -> &'a [String] {
    names::values(&account.attributes, attribute)
}

/// Refers to an account by its id, so that API calls still find it if it is renamed meanwhile.
pub fn account_name(account: &Account) -> AccountName {
    AccountName::meant_by(&account.id)
}
