//! Requests and lookups that several plans need.

use std::pin::pin;

use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, ChangeSsoRequest, Client, Error, Group,
    GroupName, NewAccount, Read, Reason, SsoConfiguration, UpdateAccount, UpdateGroup,
};

pub(crate) fn new_service(name: &str, attributes: Vec<Attribute>) -> NewAccount {
    NewAccount {
        login_name: name.to_owned(),
        service: true,
        attributes,
        ..NewAccount::default()
    }
}

/// The request that edits an account, whatever its etag.
pub(crate) fn account_update(account: AccountName, edits: Vec<AttributeEdit>) -> UpdateAccount {
    UpdateAccount {
        edits,
        ..UpdateAccount::of(account)
    }
}

/// The request that edits a group, whatever its etag.
pub(crate) fn group_update(group: GroupName, edits: Vec<AttributeEdit>) -> UpdateGroup {
    UpdateGroup {
        group,
        etag: None,
        edits,
        request_id: None,
    }
}

/// The edit that gives an attribute exactly these values.
pub(crate) fn replace_or_clear(attribute: &str, values: Vec<String>) -> AttributeEdit {
    if values.is_empty() {
        AttributeEdit::clear(attribute)
    } else {
        AttributeEdit::replace(attribute, values)
    }
}

/// Reads an account. `None` if it does not exist.
pub(crate) async fn find_account(
    client: &Client,
    name: &AccountName,
) -> Result<Option<Account>, Error> {
    match client.get_account(name, Read::Linearizable).await {
        Err(Error::Rejected(why)) if why.reason == Reason::AccountNotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Reads a group by its name. `None` if it does not exist.
pub(crate) async fn find_group(client: &Client, name: &str) -> Result<Option<Group>, Error> {
    let name = GroupName::Name(name.to_owned());
    match client.get_group(&name, Read::Linearizable).await {
        Err(Error::Rejected(why)) if why.reason == Reason::GroupNotFound => Ok(None),
        result => result.map(Some),
    }
}

pub(crate) async fn first_account_where(
    client: &Client,
    filter: &str,
) -> Result<Option<Account>, Error> {
    let mut accounts = pin!(client.accounts_where(filter, Read::Linearizable));
    accounts.try_next().await
}

/// Creates a SAML signing key, unless the cluster has one.
pub(crate) async fn ensure_saml_key(client: &Client) -> Result<SsoConfiguration, Error> {
    let request = ChangeSsoRequest {
        saml_keys_min: 1,
        ..ChangeSsoRequest::default()
    };
    client.change_sso(request).await
}
