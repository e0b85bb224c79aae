//! Links with which users set new passwords in the web console. New admins get one, too.

use std::time::Duration;

use uuid::Uuid;

use crate::{
    AccountName, Attribute, ChangeMembers, Client, Error, GroupName, MemberName, NewAccount,
    NewGroup, Password, Read, Reason,
    client::request_id,
    proto::{CreatePasswordLinkRequest, CreatePasswordLinkResponse},
};

/// Name of the group to which new admins are added.
const OPERATORS: &str = "operators";

/// Parameters of a new password link.
#[derive(Clone, Debug)]
pub struct NewPasswordLink {
    /// The account whose password can be set with the link.
    pub account: AccountName,
    /// Time until the password link expires, in whole seconds, at most a week. `None`: one day.
    pub lifetime: Option<Duration>,
    /// Whether the page that the link opens also asks for the owner's full name and username.
    /// Meant for new accounts.
    pub with_names: bool,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one. If an earlier call with this id has
    /// created the link, the call fails with `REQUEST_REUSED`: the link cannot be returned again.
    pub request_id: Option<Uuid>,
}

impl NewPasswordLink {
    /// Creates the parameters of a password link for `account`, with the default lifetime of one
    /// day.
    #[must_use]
    pub fn of(account: AccountName) -> Self {
        Self {
            account,
            lifetime: None,
            with_names: false,
            request_id: None,
        }
    }
}

impl Client {
    /// Creates a link with which an account's password can be set once. Older links of the account
    /// become invalid.
    pub async fn create_password_link(
        &self,
        new: NewPasswordLink,
    ) -> Result<CreatePasswordLinkResponse, Error> {
        let request = CreatePasswordLinkRequest {
            account: new.account.to_string(),
            lifetime_s: new.lifetime.map_or(0, |lifetime| lifetime.as_secs().max(1)),
            lifetime: None,
            with_names: new.with_names,
            // The client generates the secret of the link, so that a retry returns the same link as
            // the first attempt.
            secret: rand::random::<[u8; 32]>().to_vec(),
            request_id: request_id(new.request_id),
        };
        self.write(request).await
    }

    /// Creates the account of a new admin, and a link to a page on which that user enters a
    /// username, full name and password. Only for admins. The account becomes a member of the
    /// group `operators`, which is created if necessary. The servers delete the account if the link
    /// expires unused.
    pub async fn create_operator_link(
        &self,
        lifetime: Option<Duration>,
    ) -> Result<CreatePasswordLinkResponse, Error> {
        let admins = self.admins().await?;
        let random_hex = || format!("{:016x}", rand::random::<u64>());
        let name = random_hex();
        let password = random_hex();
        // The servers recognize the account of an unused link by this username pattern and this
        // full name, so neither may change.
        let account = NewAccount {
            login_name: format!("operator-{}", &name[..8]),
            real_name: "New operator".to_owned(),
            // Set a random password that is never shown. If the servers have `access = "open"`,
            // unauthenticated clients could set the password of an account without one.
            password: Some(Password::from(password)),
            ..NewAccount::default()
        };
        let account = self.create_account(account).await?;
        let account = AccountName::meant_by(&account.id);
        self.change_members(ChangeMembers {
            group: admins,
            etag: None,
            add: vec![MemberName::Account(account.clone())],
            remove: Vec::new(),
            request_id: None,
        })
        .await?;
        self.create_password_link(NewPasswordLink {
            lifetime,
            with_names: true,
            ..NewPasswordLink::of(account)
        })
        .await
    }

    /// Returns the name of the group `operators`, whose members are admins. Creates the group if
    /// it does not exist. Fails if a group of that name exists without the admin role, because
    /// it has another purpose.
    async fn admins(&self) -> Result<GroupName, Error> {
        let name = GroupName::Name(OPERATORS.to_owned());
        let role = Attribute {
            name: "role".to_owned(),
            values: vec!["operator".to_owned()],
        };
        match self.get_group(&name, Read::Linearizable).await {
            Ok(group) if group.attributes.contains(&role) => return Ok(name),
            Err(Error::Rejected(why)) if why.reason != Reason::GroupNotFound => {
                return Err(why.into());
            }
            // The group is missing, or exists without the role. In the second case, `create_group`
            // fails because the name is taken.
            Ok(_) | Err(Error::Rejected(_)) => {}
            Err(error) => return Err(error),
        }
        let group = NewGroup {
            group_name: OPERATORS.to_owned(),
            attributes: vec![role],
            ..NewGroup::default()
        };
        self.create_group(group).await.map(|_| name)
    }
}
