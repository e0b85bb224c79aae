//! The methods of `quorid.v1.Directory` for service accounts.

use quorid_api::proto::{
    CreateServiceAccountRequest, DeleteServiceAccountRequest, GetServiceAccountRequest,
    ListServiceAccountsRequest, ListServiceAccountsResponse, ServiceAccount,
    UpdateServiceAccountRequest,
};
use quorid_directory::{DISABLED, LOGIN_NAME, ObjectKind};
use quorid_service::VisibleObject;

use crate::{
    call::{Call, CallResult},
    convert::{pages, timestamp},
    model::{
        patch::{Mask, Patch},
        resource,
    },
};

const KIND: ObjectKind = ObjectKind::Service;
const MASK_FIELDS: [&str; 7] = [
    "name",
    "disabled",
    "password",
    "password_hash",
    "attributes",
    "assign_posix_number",
    "groups",
];

impl Call<'_> {
    pub(crate) async fn list_service_accounts(
        self,
        request: ListServiceAccountsRequest,
    ) -> CallResult<ListServiceAccountsResponse> {
        let page = self.account_page(
            ObjectKind::SERVICES,
            &request.filter,
            request.page_size,
            &request.page_token,
            request.read,
            message,
        );
        Ok(page.await?.map(|page| ListServiceAccountsResponse {
            service_accounts: page.items,
            next_page_token: pages::ACCOUNTS.token(page.next),
        }))
    }

    pub(crate) async fn get_service_account(
        self,
        request: GetServiceAccountRequest,
    ) -> CallResult<ServiceAccount> {
        let found = self.get_resource(KIND, &request.name, request.read).await?;
        Ok(found.map(|found| ServiceAccount {
            groups: found.groups,
            last_login_day: found.last_login.map(timestamp),
            ..message(&found.shown)
        }))
    }

    pub(crate) async fn create_service_account(
        self,
        request: CreateServiceAccountRequest,
    ) -> CallResult<ServiceAccount> {
        let patch = patch(
            request.service_account.unwrap_or_default(),
            &Mask::default(),
        );
        let created = self.create_resource(KIND, patch, Vec::new(), &request.request_id);
        let mut account = created.await?.map(|shown| message(&shown));
        self.clear_provisional(&mut account.value.etag, Some(&mut account.value.id));
        Ok(account)
    }

    pub(crate) async fn update_service_account(
        self,
        request: UpdateServiceAccountRequest,
    ) -> CallResult<ServiceAccount> {
        let mask = Mask::parse(request.update_mask, &MASK_FIELDS)?;
        let patch = patch(request.service_account.unwrap_or_default(), &mask);
        let updated = self.update_resource(KIND, &request.name, patch, &request.request_id);
        let mut account = updated.await?.map(|shown| message(&shown));
        self.clear_provisional(&mut account.value.etag, None);
        Ok(account)
    }

    pub(crate) async fn delete_service_account(
        self,
        request: DeleteServiceAccountRequest,
    ) -> CallResult<()> {
        self.delete_resource(KIND, &request.name, &request.etag, &request.request_id)
            .await
    }
}

fn patch(account: ServiceAccount, mask: &Mask) -> Patch {
    Patch {
        names: vec![(LOGIN_NAME, mask.select("name", account.name))],
        email: None,
        disabled: mask.select("disabled", account.disabled),
        password: mask.select("password", account.password),
        password_hash: mask.select("password_hash", account.password_hash),
        attributes: mask.select("attributes", account.attributes).flatten(),
        assign_posix_number: mask.select("assign_posix_number", account.assign_posix_number),
        groups: mask.select("groups", account.groups),
        etag: account.etag,
    }
}

fn message(shown: &VisibleObject) -> ServiceAccount {
    let account = &shown.object;
    ServiceAccount {
        id: account.id.to_string(),
        name: account.username().to_owned(),
        disabled: account.is_set(DISABLED),
        has_password: account.password_version.is_some(),
        attributes: Some(resource::attributes(shown)),
        create_time: Some(timestamp(account.created.time)),
        update_time: Some(timestamp(account.changed.time)),
        etag: account.version.etag(),
        ..ServiceAccount::default()
    }
}
