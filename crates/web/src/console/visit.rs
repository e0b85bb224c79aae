//! Visitor and form data of a web console request.

use std::sync::{Arc, OnceLock};

use http::HeaderMap;
use quorid_admin::call::Call;
use quorid_api::Client;
use quorid_directory::{
    AttributeEdit, AttributeNumber, DirectoryObject, EditAction, ObjectSelector, Revision, Role,
    Time, ZONE,
};
use quorid_languages::Language;
use quorid_net::ports::Remote;
use quorid_service::{
    AllowedObjectActions, Caller, ChangeRequest, DeleteRequest, DirectoryService, LoginCredentials,
    ReadConsistency, Reader, ServiceError, SessionUser, SsoAvailability,
};
use subtle::ConstantTimeEq as _;

use crate::{
    Web,
    html::{
        cookies,
        forms::{self, FormValues},
        local_time::VisitorTimeZone,
        page::TAB,
        prefix::ProxyPathPrefix,
    },
    login::session,
    url::Path,
};

/// Name of the cookie in which `script.js` names the browser's time zone.
const ZONE_COOKIE: &str = "__Host-quorid-zone";

/// Request of a visitor who is logged in to the web console.
pub(super) struct Visit {
    pub(super) web: Arc<Web>,
    pub(super) caller: Caller,
    /// The connection of the request.
    pub(super) remote: Remote,
    pub(super) visitor: SessionUser,
    /// URL path of the web console request, without `/console/`.
    pub(super) path: String,
    /// The path as it is declared, with the id, name or code that it contains. `None` if there is
    /// no such page.
    pub(super) route: Option<(Path, String)>,
    /// Query parameters in the URL of the web console request.
    pub(super) query: FormValues,
    /// Fields of the form that the visitor sent.
    pub(super) form: FormValues,
    /// Time zone of the visitor's account, or else that of the browser.
    pub(super) zone: VisitorTimeZone,
    /// Language of the pages that are translated.
    pub(super) language: Language,
    /// Proof that the browser has used a password reset link; empty if it has none.
    pub(super) receipt: String,
    pub(super) prefix: Option<ProxyPathPrefix>,
    /// CSRF token, which is derived from the session and part of every form. Pages of other web
    /// sites cannot read the token.
    pub(super) csrf_token: String,
    /// Number of access requests that the visitor may answer, for the navigation.
    pub(super) waiting_requests: OnceLock<usize>,
}

impl Visit {
    pub(super) fn new(
        web: &Arc<Web>,
        caller: Caller,
        visitor: SessionUser,
        session: &str,
        headers: &HeaderMap,
        remote: &Remote,
        (path, route): (&str, Option<(Path, &str)>),
    ) -> Self {
        let browser_zone = cookies::get(headers, ZONE_COOKIE);
        Self {
            zone: VisitorTimeZone::first_known(
                [visitor.account.text(ZONE)].into_iter().chain(browser_zone),
            ),
            language: web.language_of(&visitor.account, headers),
            web: Arc::clone(web),
            caller,
            remote: remote.clone(),
            visitor,
            path: path.to_owned(),
            route: route.map(|(route, name)| (route, name.to_owned())),
            query: FormValues::default(),
            form: FormValues::default(),
            prefix: ProxyPathPrefix::from_headers(headers),
            waiting_requests: OnceLock::new(),
            csrf_token: forms::csrf_token(session),
            receipt: session::receipt(headers).to_owned(),
        }
    }

    /// Whether the request is a form submission. A submitted form is never empty: it has a CSRF
    /// token.
    pub(super) fn is_form_submission(&self) -> bool {
        !self.form.is_empty()
    }

    /// Whether the form's field `seal` has the CSRF token of the visitor's session.
    pub(super) fn has_csrf_token(&self) -> bool {
        let sent = self.form.get("seal").as_bytes();
        sent.ct_eq(self.csrf_token.as_bytes()).into()
    }

    /// Value of a form field, or else of the query parameter with this name. Empty if both are
    /// missing.
    pub(super) fn parameter(&self, name: &str) -> &str {
        self.form.find(name).unwrap_or(self.query.get(name))
    }

    /// Key of the tab that the visitor has asked for, or has sent a form from.
    pub(super) fn tab(&self) -> &str {
        self.parameter(TAB)
    }

    /// Formats a time in the visitor's time zone.
    pub(super) fn time(&self, time: Time) -> String {
        self.zone.format(time)
    }

    /// Like [`time`](Self::time), for a translated page.
    pub(super) fn translated_time(&self, time: Time) -> String {
        self.zone.format_in(self.language, time)
    }

    pub(super) fn service(&self) -> &DirectoryService {
        &self.web.service
    }

    /// Returns an API client for executing plans, with the visitor's permissions.
    pub(super) fn client(&self) -> Client {
        self.client_as(self.caller.clone())
    }

    /// Like [`client`](Self::client), with the permissions of `caller`.
    pub(super) fn client_as(&self, caller: Caller) -> Client {
        quorid_admin::client(&self.web.frontend, caller)
    }

    /// Returns the admin use cases, with the visitor's permissions.
    pub(super) fn call(&self) -> Call<'_> {
        self.call_as(&self.caller)
    }

    /// Like [`call`](Self::call), with the permissions of `caller`.
    pub(super) fn call_as<'a>(&'a self, caller: &'a Caller) -> Call<'a> {
        Call::new(&self.web.frontend, caller)
    }

    /// Returns a reader of the directory for the visitor. A local read is up to date here, because
    /// the session check has already waited for all changes acknowledged before the request.
    pub(super) async fn reader(&self) -> Result<Reader, ServiceError> {
        let objects = self.service().objects();
        objects.reader(&self.caller, ReadConsistency::Stale).await
    }

    /// Changes an object with the visitor's permissions.
    pub(super) async fn modify(&self, change: ChangeRequest) -> Result<(), ServiceError> {
        let objects = self.service().objects();
        objects.modify(&self.caller, change).await.map(drop)
    }

    /// Like [`modify`](Self::modify), for one attribute.
    pub(super) async fn edit(
        &self,
        target: ObjectSelector,
        attribute: AttributeNumber,
        action: EditAction,
    ) -> Result<(), ServiceError> {
        let edit = AttributeEdit { attribute, action };
        self.modify(ChangeRequest::new(target, vec![edit])).await
    }

    /// Deletes an object with the visitor's permissions.
    pub(super) async fn delete(
        &self,
        target: ObjectSelector,
        expected_version: Option<Revision>,
    ) -> Result<(), ServiceError> {
        let request = DeleteRequest {
            target,
            expected_version,
            current_password: None,
            request: None,
        };
        let objects = self.service().objects();
        objects.delete(&self.caller, request).await.map(drop)
    }

    /// Returns what the visitor may do with an object.
    pub(super) async fn allowed_actions(
        &self,
        object: &DirectoryObject,
    ) -> Result<AllowedObjectActions, ServiceError> {
        let permissions = self.service().permissions();
        permissions.allowed_actions(&self.caller, object).await
    }

    /// Whether single sign-on is set up, even if this server does not have its secret yet.
    pub(super) fn has_sso(&self) -> Result<bool, ServiceError> {
        let availability = self.service().sso().availability()?;
        Ok(!matches!(availability, SsoAvailability::Off))
    }

    /// Whether the visitor has this role, or one that includes it.
    pub(super) fn has(&self, role: Role) -> bool {
        self.visitor.roles.iter().any(|held| held.includes(role))
    }

    /// Whether the visitor has a role for the admin pages, beyond their own account and apps.
    pub(super) fn is_staff(&self) -> bool {
        self.has(Role::HelpDesk) || self.has(Role::Auditor)
    }

    /// Returns the client of this web console request with another login of the same visitor, such
    /// as a password that was entered again.
    pub(super) fn caller_with_login(&self, login: Option<LoginCredentials>) -> Caller {
        self.caller.clone().with_login(login)
    }

    pub(super) fn has_password(&self) -> bool {
        self.visitor.account.password_version.is_some()
    }

    /// Whether the web console shows its pages for apps: single sign-on is set up, or the visitor
    /// is an admin, who can set it up.
    pub(super) fn has_apps(&self) -> bool {
        self.has(Role::Operator) || self.has_sso().unwrap_or(true)
    }
}
