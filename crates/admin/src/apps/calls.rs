//! gRPC service `quorid.v1.Apps`.

use quorid_api::{
    Account, AccountKinds, AccountName, Client, Code, DeleteAccount, Draft, Read, Reason,
    proto::{
        self, App, AppIcon, AppPreset, ChangeSsoRequest, CreateAppRequest, DeleteAppIconRequest,
        DeleteAppRequest, GetAppRequest, ListAccountsRequest, ListAppPresetsRequest,
        ListAppPresetsResponse, ListAppsRequest, ListAppsResponse, SetAppIconRequest,
        UpdateAppRequest,
    },
};
use quorid_directory::{ObjectChangeKind, ObjectChangeSummary, RequestId};
use quorid_presets::{PRESETS, SAML_PRESETS};
use quorid_service::{AtRevision, ReadConsistency};

use super::{
    attribute::{ENABLING, OPEN_TO, TOKEN_FORMAT, spec_key},
    export::Exporter,
    groups::AppGroups,
    message,
    plan::{Intent, Mode, Plan, Request, changed_meanwhile, save},
    resource::Converter,
    spec::CheckedSpec,
    stored::{self, account_name, is_client},
};
use crate::{
    Change, Effect, Error, Pasted, Result,
    call::{Call, CallResult},
    convert,
    model::{names::Names, requests::find_account},
    reconcile::difference::Difference,
    status::{CallError, RequestError},
};

impl Call<'_> {
    pub(crate) async fn list_apps(self, request: ListAppsRequest) -> CallResult<ListAppsResponse> {
        let client = self.client();
        let names = Names::read(&client, Read::Linearizable).await?;
        let conditions = ENABLING.into_iter().chain([TOKEN_FORMAT]);
        let conditions: Vec<_> = conditions
            .map(|attribute| format!("{}=*", names.actual(attribute)))
            .collect();
        let page = self
            .list_accounts(ListAccountsRequest {
                page_size: request.page_size,
                page_token: request.page_token,
                filter: conditions.join(" or "),
                kinds: AccountKinds::Services.into(),
                ..ListAccountsRequest::default()
            })
            .await?
            .value;
        let exporter = Exporter::new(&client).await?;
        let converter = Converter::new(&client, exporter).await?;
        let mut apps = Vec::new();
        for account in &page.accounts {
            if is_app(account, &names) {
                apps.push(converter.stored(account).await?);
            }
        }
        self.at_current_revision(ListAppsResponse {
            apps,
            next_page_token: page.next_page_token,
        })
    }

    pub(crate) async fn get_app(self, request: GetAppRequest) -> CallResult<App> {
        let (_, app) = read(&request.name, self).await?;
        self.at_current_revision(app)
    }

    pub(crate) async fn create_app(self, request: CreateAppRequest) -> CallResult<App> {
        let id = convert::request_id(&request.request_id)?;
        let earlier = self.service.sso().earlier_change(self.caller, id).await?;
        let client = self.client();
        if client.sso().await?.issuer.is_empty() {
            let why = "apps need single sign-on, which is not set up";
            return Err(Error::refused(Reason::InvalidSetting, why).into());
        }
        let mut pasted = Pasted::default();
        let spec = message::new_spec(&request.app.unwrap_or_default(), &mut pasted)?;
        let request = self.save_request(spec, Intent::Create, request.dry_run, id);
        self.save_once(request, &pasted, id, earlier).await
    }

    pub(crate) async fn update_app(self, request: UpdateAppRequest) -> CallResult<App> {
        let id = convert::request_id(&request.request_id)?;
        let earlier = self.service.sso().earlier_change(self.caller, id).await?;
        let (account, stored) = read(&request.name, self).await?;
        // A retry has the etag from before its own change.
        let etag = match earlier {
            Some(_) => None,
            None => check_etag(&request.etag, &stored, account)?,
        };
        let patch = request.app.unwrap_or_default();
        let mask = request.update_mask.unwrap_or_default().paths;
        let mut pasted = Pasted::default();
        let spec = message::patch_spec(&stored, &patch, &mask, &mut pasted)?;
        let request = Request {
            etag,
            ..self.save_request(spec, Intent::Modify(Mode::Replace), request.dry_run, id)
        };
        self.save_once(request, &pasted, id, earlier).await
    }

    pub(crate) async fn delete_app(self, request: DeleteAppRequest) -> CallResult<()> {
        let id = convert::request_id(&request.request_id)?;
        let mut client = self.client();
        if let Some(earlier) = self.service.sso().earlier_change(self.caller, id).await? {
            let account = find_account(&client, &AccountName::meant_by(&request.name)).await?;
            // An account that is older than the deletion is not the one that it deleted.
            let is_other = account.is_some_and(|account| {
                let version = convert::expected_version(&account.etag).ok().flatten();
                version < Some(earlier.revision)
            });
            if earlier.value.change_kind != ObjectChangeKind::Deleted || is_other {
                return Err(reused().into());
            }
            return self.at_current_revision(());
        }
        let (account, stored) = read(&request.name, self).await?;
        let name = account_name(&account);
        if request.dry_run {
            client = client.dry_run();
        }
        let deletion = DeleteAccount {
            etag: check_etag(&request.etag, &stored, account)?,
            request_id: id.map(|id| id.uuid()),
            ..DeleteAccount::of(name)
        };
        client.delete_account(deletion).await?;
        self.at_current_revision(())
    }

    pub(crate) async fn set_app_icon(self, request: SetAppIconRequest) -> CallResult<()> {
        if request.image.is_empty() {
            return Err(RequestError::Message("the image is empty".to_owned()).into());
        }
        self.change_icon(&request.app, request.image).await
    }

    pub(crate) async fn delete_app_icon(self, request: DeleteAppIconRequest) -> CallResult<()> {
        self.change_icon(&request.app, Vec::new()).await
    }

    pub(crate) async fn list_app_presets(
        self,
        _: ListAppPresetsRequest,
    ) -> CallResult<ListAppPresetsResponse> {
        // Whoever may read the directory may read the catalog.
        self.service
            .objects()
            .attributes(self.caller, ReadConsistency::Linearizable)
            .await?;
        let oidc = PRESETS.iter().map(|preset| AppPreset {
            name: preset.name.to_owned(),
            display_name: preset.program().to_owned(),
            protocol: "oidc".to_owned(),
            needs_url: preset.needs_url(),
            public: preset.is_public,
            ..AppPreset::default()
        });
        let saml = SAML_PRESETS.iter().map(|preset| AppPreset {
            name: preset.name.to_owned(),
            display_name: preset.title.to_owned(),
            protocol: "saml".to_owned(),
            tenant: preset.tenant.to_owned(),
            ..AppPreset::default()
        });
        let presets = oidc.chain(saml).collect();
        self.at_current_revision(ListAppPresetsResponse { presets })
    }

    async fn change_icon(self, app: &str, image: Vec<u8>) -> CallResult<()> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "changing an app")
            .await?;
        let app_id = find(app, &self.client()).await?.id;
        let request = ChangeSsoRequest {
            app_icon: Some(AppIcon { app_id, image }),
            ..ChangeSsoRequest::default()
        };
        Ok(self.change_sso(request).await?.map(drop))
    }

    fn save_request(
        self,
        spec: CheckedSpec,
        intent: Intent,
        dry_run: bool,
        id: Option<RequestId>,
    ) -> Request {
        Request {
            id: id.map(|id| id.uuid()),
            ..Request::new(spec, intent, dry_run || self.caller.dry_run)
        }
    }

    /// Executes a request, unless `earlier` or a concurrent try with the same ID has done so.
    async fn save_once(
        self,
        request: Request,
        pasted: &Pasted,
        id: Option<RequestId>,
        earlier: Option<AtRevision<ObjectChangeSummary>>,
    ) -> CallResult<App> {
        let spec = request.spec.clone();
        let app = match earlier {
            Some(earlier) => answer_retry(spec, &earlier.value, pasted, self).await?,
            None => match execute(request, pasted, self).await {
                Ok(app) => app,
                Err(failure) => match self.service.sso().earlier_change(self.caller, id).await {
                    Ok(Some(other)) => answer_retry(spec, &other.value, pasted, self).await?,
                    Ok(None) | Err(_) => return Err(failure),
                },
            },
        };
        self.at_current_revision(app)
    }
}

async fn execute(request: Request, pasted: &Pasted, call: Call<'_>) -> Result<App, CallError> {
    let client = call.client();
    let dry_run = request.dry_run;
    let saved = save(request, &client, pasted).await?;
    let mut plan = describe(&saved.plan);
    let mut app = if dry_run {
        let draft = Draft::default();
        Plan::draft(&[&saved.plan], &client.unvalidated(), &draft).await?;
        if !draft.is_too_large() {
            plan.access = Some(client.preview_access(&draft).await?);
        }
        let exporter = Exporter::new(&client).await?;
        let converter = Converter::new(&client, exporter).await?;
        converter.planned(&saved).await?
    } else {
        read(&saved.account.id, call).await?.1
    };
    app.plan = Some(plan);
    Ok(app)
}

/// Returns the app to the retry of a request that has made `change`.
async fn answer_retry(
    spec: CheckedSpec,
    change: &ObjectChangeSummary,
    pasted: &Pasted,
    call: Call<'_>,
) -> Result<App, CallError> {
    if change.change_kind != ObjectChangeKind::Changed {
        return Err(reused().into());
    }
    let (account, app) = read(&change.id.to_string(), call).await?;
    if app.name != spec.name {
        return Err(reused().into());
    }
    // If the app is as that request has left it, the same request has nothing left to do.
    if account.etag == change.version.etag() {
        let request = Request::new(spec, Intent::Modify(Mode::Replace), true);
        let client = call.client();
        if save(request, &client, pasted).await?.plan.effect() != Effect::Unchanged {
            return Err(reused().into());
        }
    }
    Ok(app)
}

fn reused() -> Error {
    let why = "the request ID or idempotency key was used for a different request; use a new one";
    Error::rejected(Code::InvalidArgument, Reason::RequestReused, why)
}

fn describe(plan: &Plan) -> proto::Plan {
    let is_new = plan.effect() == Effect::Created;
    let changes = plan.changes.iter().map(describe_change).collect();
    let difference = Difference::new("app", &plan.spec.name, is_new, changes);
    proto::Plan {
        items: difference.iter().map(Into::into).collect(),
        warnings: plan.warnings.clone(),
        ..proto::Plan::default()
    }
}

/// Names a change by the field of `App` instead of the stored attribute, where there is one.
fn describe_change(change: &Change) -> Change {
    let mut described = change.clone();
    // The values of `open_to` are not those of the field `everybody`.
    if change.name != OPEN_TO
        && let Some(key) = spec_key(&change.name)
    {
        key.clone_into(&mut described.name);
    }
    described
}

/// Compares the etag of a request with the app's. Returns the etag that its account must keep.
fn check_etag(expected: &str, app: &App, account: Account) -> Result<Option<String>> {
    match expected.trim_matches('"') {
        "" | "*" => Ok(None),
        etag if etag == app.etag => Ok(Some(account.etag)),
        _ => Err(changed_meanwhile(&app.name)),
    }
}

/// Reads an app by its name or ID.
async fn read(name: &str, call: Call<'_>) -> Result<(Account, App), CallError> {
    let client = call.client();
    let account = find(name, &client).await?;
    let exporter = Exporter::with_groups(read_groups(&account, call).await?);
    let converter = Converter::new(&client, exporter).await?;
    let app = converter.stored(&account).await?;
    Ok((account, app))
}

async fn read_groups(app: &Account, call: Call<'_>) -> Result<AppGroups, CallError> {
    // This call may have changed the groups since it was authenticated.
    let caller = call.caller.clone().after_request();
    let objects = call.service.objects();
    let reader = objects
        .reader(&caller, ReadConsistency::Linearizable)
        .await?;
    Ok(AppGroups::search(app, &reader).await?)
}

async fn find(name: &str, client: &Client) -> Result<Account> {
    let names = Names::read(client, Read::Linearizable).await?;
    let account = find_account(client, &AccountName::meant_by(name)).await?;
    account
        .filter(|account| is_app(account, &names))
        .ok_or_else(|| stored::not_found(name))
}

fn is_app(account: &Account, names: &Names) -> bool {
    let mut account = account.clone();
    names.normalize(&mut account.attributes);
    is_client(&account)
}
