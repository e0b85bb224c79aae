//! Sends one request of a test client through the client library.

use quorid_api::{
    AccountName, Attribute, AttributeDefinition, AttributeEdit, ChangeMembers, Client,
    DeleteAccount, DeleteGroup, Error, GroupName, HistoryOf, MemberName, NewAccount, NewGroup,
    PasswordChange, Read, SettingChange, UpdateAccount,
    proto::{AddAttributeRequest, FreeNameRequest, ListMembersRequest, restore_response},
};
use uuid::Uuid;

use super::PASSWORD;
use crate::operation::{
    AccountOrGroupSeenByTestClient, TestClientReadConsistency, TestClientRequest,
    TestRequestAccountSelector, shown, shown_group,
};

/// Successful result of a test client's request.
pub(super) enum TestClientSuccessResponse {
    Object(AccountOrGroupSeenByTestClient),
    Members(Vec<String>),
    Deleted,
    Directory,
    Level(u32),
}

/// A client of the client library with options for the requests of a test client.
pub(super) struct TestClientRequestSender {
    pub(super) client: Client,
    /// Whether new accounts get the initial password, so that they can log in.
    pub(super) with_password: bool,
    /// Planted bug: linearizable reads are sent as stale ones.
    pub(super) stale_reads: bool,
}

impl TestClientRequestSender {
    pub(super) async fn make(
        &self,
        asked: &TestClientRequest,
    ) -> Result<TestClientSuccessResponse, Error> {
        match asked {
            TestClientRequest::CreateGroup { .. }
            | TestClientRequest::DeleteGroup { .. }
            | TestClientRequest::ChangeMember { .. }
            | TestClientRequest::ListMembers { .. } => self.send_group_request(asked).await,
            TestClientRequest::Create {
                request,
                login_name: username,
                real_name: full_name,
                numbered,
            } => {
                let account = NewAccount {
                    login_name: username.spelled.clone(),
                    real_name: full_name.clone(),
                    request_id: Some(request.uuid()),
                    assign_posix_number: *numbered,
                    password: self.with_password.then(|| PASSWORD.into()),
                    ..NewAccount::default()
                };
                account_told(self.client.create_account(account).await)
            }
            TestClientRequest::Rename {
                request,
                account,
                to,
            } => {
                let mut change = UpdateAccount::of(account_name(account));
                change.login_name = Some(to.spelled.clone());
                change.request_id = Some(request.uuid());
                account_told(self.client.update_account(change).await)
            }
            TestClientRequest::Edit {
                request,
                account,
                attribute,
                value,
            } => {
                let mut change = UpdateAccount::of(account_name(account));
                change.edits = vec![match value {
                    Some(value) => AttributeEdit::replace(attribute, [value.clone()]),
                    None => AttributeEdit::clear(attribute),
                }];
                change.request_id = Some(request.uuid());
                account_told(self.client.update_account(change).await)
            }
            TestClientRequest::SetPassword {
                request,
                account,
                password,
            } => {
                let mut change = UpdateAccount::of(account_name(account));
                change.password = PasswordChange::Set((*password).into());
                change.request_id = Some(request.uuid());
                account_told(self.client.update_account(change).await)
            }
            TestClientRequest::Delete { request, account } => {
                let mut removal = DeleteAccount::of(account_name(account));
                removal.request_id = Some(request.uuid());
                let deleted = self.client.delete_account(removal).await;
                deleted.map(|()| TestClientSuccessResponse::Deleted)
            }
            TestClientRequest::DefineAttribute { request, attribute } => {
                let definition = AttributeDefinition {
                    name: attribute.clone(),
                    kinds: vec!["account".to_owned()],
                    syntax: "line".to_owned(),
                    ..AttributeDefinition::default()
                };
                let new = AddAttributeRequest {
                    attribute: Some(definition),
                    request_id: request.uuid().to_string(),
                };
                self.client
                    .call(new)
                    .await
                    .map(|_| TestClientSuccessResponse::Directory)
            }
            TestClientRequest::Restore { request, account } => {
                let of = HistoryOf::Account(account_name(account));
                let restored = self.client.restore(&of, Some(request.uuid())).await?;
                match restored.object {
                    Some(restore_response::Object::Account(account)) => {
                        Ok(TestClientSuccessResponse::Object(shown(account)))
                    }
                    Some(restore_response::Object::Group(group)) => {
                        Ok(TestClientSuccessResponse::Object(shown_group(group)))
                    }
                    None => Ok(TestClientSuccessResponse::Directory),
                }
            }
            TestClientRequest::Purge { request, account } => {
                let of = HistoryOf::Account(account_name(account));
                let purged = self.client.purge(&of, Some(request.uuid())).await;
                purged.map(|()| TestClientSuccessResponse::Deleted)
            }
            TestClientRequest::FreeName { request, name } => {
                let freed = self.client.call(FreeNameRequest {
                    login_name: name.spelled.clone(),
                    request_id: request.uuid().to_string(),
                });
                freed.await.map(|()| TestClientSuccessResponse::Directory)
            }
            TestClientRequest::ChangeRetention {
                request,
                tombstones_ms,
                names_ms,
            } => {
                let change = |name: &str, value: u64| SettingChange {
                    name: name.to_owned(),
                    value: Some(value),
                };
                let changes = vec![
                    change("tombstones", *tombstones_ms),
                    change("reserved_names", *names_ms),
                ];
                let changed = self.client.change_settings(changes, Some(request.uuid()));
                changed.await.map(|_| TestClientSuccessResponse::Directory)
            }
            TestClientRequest::RaiseLevel => self
                .client
                .raise_level(None)
                .await
                .map(TestClientSuccessResponse::Level),
            TestClientRequest::LookUp { account, freshness } => {
                let (name, read) = (account_name(account), self.read(*freshness));
                account_told(self.client.get_account(&name, read).await)
            }
            TestClientRequest::LogIn { account, freshness } => {
                let (name, password) = (account_name(account), PASSWORD.into());
                let read = self.read(*freshness);
                account_told(self.client.check_password(&name, &password, read).await)
            }
        }
    }

    async fn send_group_request(
        &self,
        asked: &TestClientRequest,
    ) -> Result<TestClientSuccessResponse, Error> {
        match asked {
            TestClientRequest::CreateGroup {
                request,
                group,
                numbered,
                role,
            } => {
                let role = role.map(|role| Attribute {
                    name: "role".to_owned(),
                    values: vec![role.to_owned()],
                });
                let group = NewGroup {
                    attributes: role.into_iter().collect(),
                    group_name: group.as_str().to_owned(),
                    assign_posix_number: *numbered,
                    request_id: Some(request.uuid()),
                };
                group_told(self.client.create_group(group).await)
            }
            TestClientRequest::DeleteGroup { request, group } => {
                let removal = DeleteGroup {
                    group: GroupName::Name(group.as_str().to_owned()),
                    etag: None,
                    request_id: Some(request.uuid()),
                };
                let deleted = self.client.delete_group(removal).await;
                deleted.map(|()| TestClientSuccessResponse::Deleted)
            }
            TestClientRequest::ChangeMember {
                request,
                group,
                account,
                joins,
            } => {
                let member = vec![MemberName::Account(account_name(account))];
                let (add, remove) = if *joins {
                    (member, Vec::new())
                } else {
                    (Vec::new(), member)
                };
                let change = ChangeMembers {
                    group: GroupName::Name(group.as_str().to_owned()),
                    etag: None,
                    add,
                    remove,
                    request_id: Some(request.uuid()),
                };
                group_told(self.client.change_members(change).await)
            }
            TestClientRequest::ListMembers { group, freshness } => {
                let request = ListMembersRequest {
                    name: GroupName::Name(group.as_str().to_owned()).to_string(),
                    read: Some(self.client.read_options(self.read(*freshness))),
                    ..ListMembersRequest::default()
                };
                let page = self.client.call(request).await?;
                let members = page.members.into_iter().map(|member| member.id);
                Ok(TestClientSuccessResponse::Members(members.collect()))
            }
            TestClientRequest::Create { .. }
            | TestClientRequest::Rename { .. }
            | TestClientRequest::Edit { .. }
            | TestClientRequest::SetPassword { .. }
            | TestClientRequest::Delete { .. }
            | TestClientRequest::DefineAttribute { .. }
            | TestClientRequest::Restore { .. }
            | TestClientRequest::Purge { .. }
            | TestClientRequest::FreeName { .. }
            | TestClientRequest::ChangeRetention { .. }
            | TestClientRequest::RaiseLevel
            | TestClientRequest::LookUp { .. }
            | TestClientRequest::LogIn { .. } => {
                unreachable!("the caller passes only requests about groups")
            }
        }
    }

    fn read(&self, freshness: TestClientReadConsistency) -> Read {
        match freshness {
            TestClientReadConsistency::Linearizable if self.stale_reads => Read::Stale,
            TestClientReadConsistency::Linearizable => Read::Linearizable,
            TestClientReadConsistency::AtLeast(revision) => Read::AtLeast(revision),
            TestClientReadConsistency::Stale => Read::Stale,
        }
    }
}

fn account_told(
    answer: Result<quorid_api::Account, Error>,
) -> Result<TestClientSuccessResponse, Error> {
    answer.map(shown).map(TestClientSuccessResponse::Object)
}

fn group_told(
    answer: Result<quorid_api::Group, Error>,
) -> Result<TestClientSuccessResponse, Error> {
    answer
        .map(shown_group)
        .map(TestClientSuccessResponse::Object)
}

fn account_name(which: &TestRequestAccountSelector) -> AccountName {
    match which {
        TestRequestAccountSelector::Id(id) => {
            AccountName::Id(Uuid::parse_str(id).expect("an id that was answered"))
        }
        TestRequestAccountSelector::Name(name) => AccountName::Login(name.spelled.clone()),
    }
}
