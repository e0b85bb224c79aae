//! gRPC service `quorid.v1.Accounts`.

use quorid_api::proto::{
    self, CheckPasswordRequest, CreateAccountRequest, DeleteAccountRequest, GetAccountRequest,
    ListAccountsRequest, ListAccountsResponse, UpdateAccountRequest,
};
use quorid_directory::{InvalidSearchFilter, ObjectKind, ObjectSelector};
use quorid_service::{AccountCursor, ListPage, LoginCredentials, ReadConsistency, VisibleObject};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn get_account(
        self,
        request: GetAccountRequest,
    ) -> CallResult<proto::Account> {
        let account = convert::account_name(&request.name)?;
        let consistency = convert::consistency(request.read)?;
        let objects = self.service.objects();
        let found = objects
            .get(self.caller, &account, request.with_groups, consistency)
            .await?;
        Ok(found.map(|found| proto::Account {
            groups: found.groups,
            last_login_day: found.last_login.map(convert::timestamp),
            ..convert::account(&found.shown)
        }))
    }

    pub(crate) async fn list_dormant_accounts(
        self,
        request: proto::ListDormantAccountsRequest,
    ) -> CallResult<proto::ListDormantAccountsResponse> {
        let after_ms = Some(request.after_ms).filter(|ms| *ms > 0);
        let report = self
            .service
            .accounts()
            .inactive_accounts(self.caller, after_ms)
            .await?;
        Ok(report.map(|report| {
            // If more accounts are inactive than `dormant_limit` allows, none is warned or
            // disabled.
            let held = report.is_held();
            let accounts = report
                .accounts
                .into_iter()
                .map(|account| proto::DormantAccount {
                    id: account.id.to_string(),
                    login_name: account.login_name,
                    last_login_day: account.last_login.map(convert::timestamp),
                    disable_time: account.deadline.map(convert::timestamp),
                    has_mail: account.has_email,
                });
            proto::ListDormantAccountsResponse {
                accounts: accounts.collect(),
                total: report.total,
                after_ms: report.after_ms,
                held,
            }
        }))
    }

    pub(crate) async fn list_accounts(
        self,
        request: ListAccountsRequest,
    ) -> CallResult<ListAccountsResponse> {
        let page = self.account_page(
            convert::kinds(request.kinds)?,
            &request.filter,
            request.page_size,
            &request.page_token,
            request.read,
            |shown| (shown.object.id, convert::account(shown)),
        );
        let mut page = page.await?;
        if request.with_last_login {
            // This server has already waited for the requested consistency.
            let objects = self.service.objects();
            let reader = objects.reader(self.caller, ReadConsistency::Stale).await?;
            for (id, account) in &mut page.value.items {
                account.last_login_day = reader.last_login(id)?.map(convert::timestamp);
            }
        }
        Ok(page.map(|page| ListAccountsResponse {
            accounts: page.items.into_iter().map(|(_, account)| account).collect(),
            next_page_token: pages::ACCOUNTS.token(page.next),
            has_last_logins: request.with_last_login,
        }))
    }

    /// Returns a page of the accounts that match a filter, each converted by `message`.
    pub(super) async fn account_page<T>(
        self,
        kinds: &'static [ObjectKind],
        filter: &str,
        page_size: i32,
        page_token: &str,
        read: Option<proto::ReadOptions>,
        message: fn(&VisibleObject) -> T,
    ) -> CallResult<ListPage<T, AccountCursor>> {
        let size = convert::page_size(page_size)?;
        let after = pages::ACCOUNTS.start(page_token)?;
        let consistency = convert::consistency(read)?;
        let mut schema = self.service.objects().schema();
        // This server's schema may be out of date. Most built-in attributes yield their name to a
        // custom attribute of the same name, so read a fresh schema if the filter mentions one.
        let may_be_shadowed = schema
            .rows()
            .iter()
            .any(|row| row.number.yields_name() && filter.contains(&*row.name));
        if may_be_shadowed {
            schema = self
                .service
                .objects()
                .fresh_schema(self.caller, consistency)
                .await?;
        }
        let filter = match convert::filter(&schema, filter) {
            // The unknown attribute may have just been defined, so retry with a fresh schema.
            Err(RequestError::Filter(InvalidSearchFilter::Attribute(_))) => {
                let schema = self
                    .service
                    .objects()
                    .fresh_schema(self.caller, consistency)
                    .await?;
                convert::filter(&schema, filter)?
            }
            parsed => parsed?,
        };
        let objects = self.service.objects();
        let page = objects.list(
            self.caller,
            (after, size),
            kinds,
            filter,
            consistency,
            message,
        );
        Ok(page.await?)
    }

    pub(crate) async fn create_account(
        self,
        request: CreateAccountRequest,
    ) -> CallResult<proto::Account> {
        let attributes = request
            .account
            .iter()
            .flat_map(|account| &account.attributes);
        let names = attributes.map(|attribute| attribute.name.as_str());
        let schema = self.schema_with(names).await?;
        let new = convert::new_account(&schema, request)?;
        let created = self.service.objects().create(self.caller, new).await?;
        Ok(created.map(|shown| convert::account(&shown)))
    }

    pub(crate) async fn update_account(
        self,
        request: UpdateAccountRequest,
    ) -> CallResult<proto::Account> {
        let names = request.edits.iter().map(|edit| edit.attribute.as_str());
        let schema = self.schema_with(names).await?;
        let change = convert::account_change(&schema, request)?;
        let changed = self.service.objects().modify(self.caller, change).await?;
        Ok(changed.map(|shown| convert::account(&shown)))
    }

    pub(crate) async fn delete_account(self, request: DeleteAccountRequest) -> CallResult<()> {
        let removal = convert::account_removal(request)?;
        let deleted = self.service.objects().delete(self.caller, removal).await?;
        Ok(deleted.map(drop))
    }

    pub(crate) async fn check_password(
        self,
        mut request: CheckPasswordRequest,
    ) -> CallResult<proto::Account> {
        let name = request.name.strip_prefix("accounts/login:");
        let account = match name.and_then(LoginCredentials::parse_name) {
            Some(name) => ObjectSelector::Username(name),
            None => convert::account_name(&request.name)?,
        };
        let password = convert::required_password(&mut request.password)?;
        let consistency = convert::consistency(request.read)?;
        let passwords = self.service.passwords();
        let verified = passwords
            .check_password(self.caller, &account, password, consistency)
            .await?;
        Ok(verified.map(|shown| convert::account(&shown)))
    }
}
