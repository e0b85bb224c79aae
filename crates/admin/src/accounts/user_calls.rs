//! The methods of `quorid.v1.Directory` for users.

use quorid_api::proto::{
    CreateUserRequest, DeleteUserRequest, GetUserRequest, InviteOutcome, ListUsersRequest,
    ListUsersResponse, UpdateUserRequest, User,
};
use quorid_directory::{
    DISABLED, DirectoryObject, InvitationObstacle, LOGIN_NAME, MAIL, ObjectKind, ObjectSelector,
    REAL_NAME, RequestId,
};
use quorid_service::{ServiceError, VisibleObject};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
    model::{
        patch::{Mask, Patch},
        resource,
    },
    status::CallError,
};

const KIND: ObjectKind = ObjectKind::User;
const MASK_FIELDS: [&str; 9] = [
    "username",
    "full_name",
    "email",
    "disabled",
    "password",
    "password_hash",
    "attributes",
    "assign_posix_number",
    "groups",
];

impl Call<'_> {
    pub(crate) async fn list_users(
        self,
        request: ListUsersRequest,
    ) -> CallResult<ListUsersResponse> {
        let page = self.account_page(
            ObjectKind::USERS,
            &request.filter,
            request.page_size,
            &request.page_token,
            request.read,
            message,
        );
        Ok(page.await?.map(|page| ListUsersResponse {
            users: page.items,
            next_page_token: pages::ACCOUNTS.token(page.next),
        }))
    }

    pub(crate) async fn get_user(self, request: GetUserRequest) -> CallResult<User> {
        let found = self.get_resource(KIND, &request.name, request.read).await?;
        Ok(found.map(|found| User {
            groups: found.groups,
            last_login_day: found.last_login.map(timestamp),
            ..message(&found.shown)
        }))
    }

    pub(crate) async fn create_user(self, request: CreateUserRequest) -> CallResult<User> {
        if request.invite {
            // Authorize first, so that only callers who may invite learn about the settings.
            let invitations = self.service.account_invitations();
            invitations.inviter(self.caller).await?;
            if self.frontend.email().is_none() {
                return Err(CallError::no_smtp_server());
            }
        }
        let patch = patch(request.user.unwrap_or_default(), &Mask::default());
        let created = self
            .create_resource(KIND, patch, Vec::new(), &request.request_id)
            .await?;
        let mut user = message(&created.value);
        if request.invite {
            let creation = convert::request_id(&request.request_id)?;
            let invited = self.invite_new(&created.value.object, creation).await;
            user.invitation = Some(outcome(invited));
        }
        self.clear_provisional(&mut user.etag, Some(&mut user.id));
        Ok(created.map(|_| user))
    }

    pub(crate) async fn update_user(self, request: UpdateUserRequest) -> CallResult<User> {
        let mask = Mask::parse(request.update_mask, &MASK_FIELDS)?;
        let patch = patch(request.user.unwrap_or_default(), &mask);
        let updated = self.update_resource(KIND, &request.name, patch, &request.request_id);
        let mut user = updated.await?.map(|shown| message(&shown));
        self.clear_provisional(&mut user.value.etag, None);
        Ok(user)
    }

    pub(crate) async fn delete_user(self, request: DeleteUserRequest) -> CallResult<()> {
        self.delete_resource(KIND, &request.name, &request.etag, &request.request_id)
            .await
    }

    /// Invites a user who was just created. Returns the obstacle, if there is one.
    async fn invite_new(
        self,
        user: &DirectoryObject,
        creation: Option<RequestId>,
    ) -> Result<Option<InvitationObstacle>, ServiceError> {
        let invitations = self.service.account_invitations();
        if self.caller.dry_run {
            return invitations.obstacle(self.caller, user).await;
        }
        // A key of its own keeps a retry from renewing an invitation that was cancelled since.
        let key = creation.filter(RequestId::is_key).map(|key| {
            RequestId::from_key(&format!("invitation of {key}")).expect("the text is short")
        });
        let resend = false;
        let accounts = [ObjectSelector::AccountId(user.id)];
        let outcomes = invitations.request(self.caller, &accounts, resend, key);
        let outcomes = outcomes.await?.value;
        Ok(outcomes.first().and_then(|outcome| outcome.obstacle))
    }
}

/// Reports an error as an outcome too, because the client must learn that the user was created.
fn outcome(result: Result<Option<InvitationObstacle>, ServiceError>) -> InviteOutcome {
    let not_queued = |reason: &str, message| InviteOutcome {
        queued: false,
        reason: reason.to_owned(),
        message,
    };
    match result {
        Ok(None | Some(InvitationObstacle::AlreadyInvited)) => InviteOutcome {
            queued: true,
            ..InviteOutcome::default()
        },
        Ok(Some(obstacle)) => not_queued(obstacle.as_str(), obstacle.to_string()),
        Err(error) => not_queued("failed", error.to_string()),
    }
}

fn patch(user: User, mask: &Mask) -> Patch {
    Patch {
        names: vec![
            (LOGIN_NAME, mask.select("username", user.username)),
            (REAL_NAME, mask.select("full_name", user.full_name)),
        ],
        email: mask.select("email", user.email),
        disabled: mask.select("disabled", user.disabled),
        password: mask.select("password", user.password),
        password_hash: mask.select("password_hash", user.password_hash),
        attributes: mask.select("attributes", user.attributes).flatten(),
        assign_posix_number: mask.select("assign_posix_number", user.assign_posix_number),
        groups: mask.select("groups", user.groups),
        etag: user.etag,
    }
}

fn message(shown: &VisibleObject) -> User {
    let user = &shown.object;
    User {
        id: user.id.to_string(),
        username: user.username().to_owned(),
        full_name: user.text(REAL_NAME).to_owned(),
        email: user.text(MAIL).to_owned(),
        disabled: user.is_set(DISABLED),
        has_password: user.password_version.is_some(),
        attributes: Some(resource::attributes(shown)),
        create_time: Some(timestamp(user.created.time)),
        update_time: Some(timestamp(user.changed.time)),
        etag: user.version.etag(),
        ..User::default()
    }
}
