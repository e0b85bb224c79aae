//! The calls of `quorid.v1.Documents` that apply configuration files.

use std::time::{Duration, UNIX_EPOCH};

use quorid_api::{
    AccountName, Client, Draft, Read,
    proto::{
        ApplyBundleRequest, ApplyDocumentRequest, ApplyOptions, LastChange, Plan, PlanError,
        PlanItem,
    },
};
use quorid_directory::ChangeAuthor;
use quorid_service::ServiceError;

use super::{
    apply::{self, Finding, Mode, Options, Outcome, Report},
    difference::Difference,
    plan::Progress,
    upload::{self, Texts, Uploads},
};
use crate::{
    Error, Result,
    call::{Call, CallResult},
    status::CallError,
};

impl Call<'_> {
    pub(crate) async fn apply_document(self, request: ApplyDocumentRequest) -> CallResult<Plan> {
        let username = self.authorize_apply().await?;
        let texts = vec![("the document".to_owned(), request.document)];
        let options = request.options.unwrap_or_default();
        Box::pin(self.apply_texts(
            texts,
            Uploads::default(),
            options,
            request.dry_run,
            username,
        ))
        .await
    }

    pub(crate) async fn apply_bundle(self, request: ApplyBundleRequest) -> CallResult<Plan> {
        let username = self.authorize_apply().await?;
        let (texts, files) = upload::unpack(request.bundle.unwrap_or_default())?;
        let options = request.options.unwrap_or_default();
        Box::pin(self.apply_texts(texts, files, options, request.dry_run, username)).await
    }

    /// Checks that the caller is an admin. Returns its username, or `None` for a certificate.
    async fn authorize_apply(self) -> Result<Option<String>, CallError> {
        let permissions = self.service.permissions();
        let principal = permissions
            .authorize_admin(self.caller, "applying a configuration")
            .await?;
        let ChangeAuthor::Account(id) = principal.actor() else {
            return Ok(None);
        };
        let name = AccountName::meant_by(&id.to_string());
        let account = self.client().get_account(&name, Read::Linearizable).await?;
        Ok(Some(account.login_name))
    }

    async fn apply_texts(
        self,
        texts: Texts,
        files: Uploads,
        options: ApplyOptions,
        dry_run: bool,
        username: Option<String>,
    ) -> CallResult<Plan> {
        let parsed = self
            .frontend
            .threads
            .run_in_pool(move || upload::parse(texts));
        let documents = parsed.await.map_err(ServiceError::from)??;
        let draft = Draft::default();
        let mode = if options.check {
            Mode::Check
        } else if dry_run || self.caller.dry_run {
            Mode::DryRun(&draft)
        } else {
            Mode::Apply
        };
        let options = Options {
            mode,
            prunes: options.prune,
            forces: options.force,
            caller: username.as_deref(),
            now: UNIX_EPOCH + Duration::from_millis(self.frontend.clock.now().0),
        };
        // The mode prevents changes. A client for dry runs would validate each request of the draft
        // alone, and reject those that depend on an earlier one. Each request is authenticated
        // again, so a revocation stops the run.
        let client = crate::client(self.frontend, self.caller.clone().after_request());
        let mut response = Response::default();
        let error = match apply::run(documents, options, &client, &files, &mut response).await? {
            Outcome::Done | Outcome::Unchanged { .. } => None,
            Outcome::Checked(check) => check.failure().map(|message| ("DIFFERS", message)),
            Outcome::NeedsForce(why) => {
                let why = format!("{why}; set `force` if this is intended");
                return Err(Error::input(why).into());
            }
            // An error status would lose the secrets that earlier steps have generated.
            Outcome::Stopped(error) => Some(("PARTLY_APPLIED", error.message)),
        };
        response.plan.error = error.map(|(reason, message)| PlanError {
            reason: reason.to_owned(),
            message,
        });
        if matches!(mode, Mode::DryRun(_)) {
            response.add_effects(&draft, &client).await;
        }
        self.at_current_revision(response.plan)
    }
}

/// Collects the results of a run.
#[derive(Default)]
struct Response {
    plan: Plan,
    has_unknown_effects: bool,
}

impl Response {
    async fn add_effects(&mut self, draft: &Draft, client: &Client) {
        if self.has_unknown_effects || draft.is_empty() {
            return;
        }
        match crate::apps::access::preview(client, draft).await {
            Ok(effects) => self.plan.access = Some(effects),
            Err(error) => self.omit_effects(&error),
        }
    }

    fn omit_effects(&mut self, error: &Error) {
        self.has_unknown_effects = true;
        self.warn(&format!("cannot determine the effects on access: {error}"));
    }
}

impl Progress for Response {
    type Error = Error;

    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> Result {
        self.plan.items.push(PlanItem {
            client_secret: secret.unwrap_or_default().to_owned(),
            ..difference.into()
        });
        Ok(())
    }

    fn failed(&mut self, difference: &Difference, error: Error) -> Result {
        self.plan.items.push(PlanItem {
            error: error.message,
            ..difference.into()
        });
        Ok(())
    }

    fn warn(&mut self, warning: &str) {
        self.plan.warnings.push(warning.to_owned());
    }
}

impl Report for Response {
    fn found(&mut self, finding: Finding<'_>) -> Result {
        match finding {
            Finding::Planned(difference) => self.plan.items.push(difference.into()),
            Finding::Kept(difference) => self.plan.leftovers.push(difference.into()),
            Finding::Drift {
                difference,
                cause,
                is_leftover,
            } => {
                let mut item = PlanItem::from(difference);
                item.last_change = cause.map(|change| LastChange {
                    revision: change.revision,
                    time: change.time,
                    actor: change.actor,
                    actor_login_name: change.actor_login_name,
                });
                if is_leftover {
                    self.plan.leftovers.push(item);
                } else {
                    self.plan.items.push(item);
                }
            }
            Finding::UnknownEffects(error) => self.omit_effects(&error),
        }
        Ok(())
    }
}
