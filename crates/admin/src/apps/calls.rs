//! gRPC service `quorid.v1.Apps`.

use quorid_api::{
    Account, AccountKinds, AccountName, Client, Code, DeleteAccount, Draft, Read, Reason,
    SsoConfiguration,
    proto::{
        self, App, AppIcon, AppPreset, AppSetup, ChangeSsoRequest, CreateAppRequest,
        DeleteAppIconRequest, DeleteAppRequest, GetAppRequest, GetAppSetupRequest,
        ListAccountsRequest, ListAppPresetsRequest, ListAppPresetsResponse, ListAppsRequest,
        ListAppsResponse, ReadOptions, SetAppIconRequest, UpdateAppRequest,
    },
};
use quorid_directory::{
    AttributeSyntax, ObjectChangeKind, ObjectChangeSummary, RequestId, Schema,
    app::{self, Kind},
};
use quorid_presets::{PRESETS, SAML_PRESETS};
use quorid_service::{AtRevision, ReadConsistency};

use super::{
    attribute::{ENABLING, OPEN_TO, TOKEN_FORMAT, spec_key},
    groups::AppGroups,
    message,
    plan::{Intent, Mode, Plan, Request, changed_meanwhile, save},
    resource::Converter,
    setup::{Setup, require_issuer},
    spec::CheckedSpec,
    stored::{self, account_name, called_apis, is_client, to_service},
    warnings,
};
use crate::{
    Change, Effect, Error, ErrorKind, Pasted, Result,
    call::{Call, CallResult},
    convert,
    model::{names::Names, requests::find_account},
    reconcile::difference::Difference,
    status::{CallError, RequestError},
};

impl Call<'_> {
    pub(crate) async fn list_apps(self, request: ListAppsRequest) -> CallResult<ListAppsResponse> {
        let read = self.read_for_apps(request.read).await?;
        let client = self.client();
        let names = Names::read(&client, read).await?;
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
                read: request.read,
                ..ListAccountsRequest::default()
            })
            .await?
            .value;
        let groups = AppGroups::read(&client, read).await?;
        let converter = Converter::new(self, groups, read).await?;
        let mut services = page.accounts.clone();
        for service in &mut services {
            names.normalize(&mut service.attributes);
        }
        let mut apps = Vec::new();
        for (account, service) in page.accounts.iter().zip(&services) {
            if is_client(service) {
                let mut app = converter.stored(account).await?;
                app.warnings = warnings::for_stored_app(service, &services);
                apps.push(app);
            }
        }
        self.at_current_revision(ListAppsResponse {
            apps,
            next_page_token: page.next_page_token,
        })
    }

    pub(crate) async fn get_app(self, request: GetAppRequest) -> CallResult<App> {
        let read = self.read_for_apps(request.read).await?;
        let account = find(&request.name, read, &self.client()).await?;
        self.at_current_revision(to_app(&account, read, self).await?)
    }

    pub(crate) async fn get_app_setup(self, request: GetAppSetupRequest) -> CallResult<AppSetup> {
        let client = self.client();
        let sso = read_sso(&client).await?;
        let read = Read::Linearizable;
        let names = Names::read(&client, read).await?;
        let mut account = find(&request.app, read, &client).await?;
        names.normalize(&mut account.attributes);
        // Only the steps of an M2M app name groups, and all groups are read to find them.
        let is_m2m = app::App::parse(&to_service(&account)).kind == Kind::Machine;
        let groups = if is_m2m {
            AppGroups::read(&client, read).await?
        } else {
            AppGroups::default()
        };
        let apis = called_apis(&account, read, &names, &client).await?;
        let setup = Setup {
            app: &account,
            apis: &apis,
            groups: &groups,
            sso: &sso,
            ca_file: &request.ca_file,
        };
        let described = setup.describe(&request.preset);
        if !request.preset.is_empty() && described.presets.is_empty() {
            return Err(with_hints(setup.preset_mismatch(&request.preset)));
        }
        self.at_current_revision(described)
    }

    pub(crate) async fn create_app(self, request: CreateAppRequest) -> CallResult<App> {
        let id = convert::request_id(&request.request_id)?;
        let earlier = self.service.sso().earlier_change(self.caller, id).await?;
        read_sso(&self.client()).await?;
        let mut pasted = Pasted::default();
        let app = request.app.unwrap_or_default();
        let spec = message::new_spec(&app, &mut pasted).map_err(with_hints)?;
        let intent = if request.resume {
            Intent::CreateOrResume
        } else {
            Intent::Create
        };
        let request = self.save_request(spec, intent, request.dry_run, id);
        self.save_once(request, &pasted, id, earlier).await
    }

    pub(crate) async fn update_app(self, request: UpdateAppRequest) -> CallResult<App> {
        let id = convert::request_id(&request.request_id)?;
        let earlier = self.service.sso().earlier_change(self.caller, id).await?;
        let client = self.client();
        let (mode, account) = if request.add {
            read_sso(&client).await?;
            let account = find_account(&client, &AccountName::meant_by(&request.name)).await?;
            let missing = || with_hints(stored::not_found(&request.name));
            (Mode::Add, account.ok_or_else(missing)?)
        } else {
            (
                Mode::Replace,
                find(&request.name, Read::Linearizable, &client).await?,
            )
        };
        let stored = to_app(&account, Read::Linearizable, self).await?;
        // A retry has the etag from before its own change.
        let etag = match earlier {
            Some(_) => None,
            None => check_etag(&request.etag, &stored, account)?,
        };
        let patch = request.app.unwrap_or_default();
        let mask = request.update_mask.unwrap_or_default().paths;
        let mut pasted = Pasted::default();
        let mut spec =
            message::patch_spec(&stored, &patch, &mask, mode, &mut pasted).map_err(with_hints)?;
        // A misspelled name would keep values that the caller meant to remove.
        if let Some(key) = request.replace.iter().find(|key| !mask.contains(key)) {
            let why = format!("`{}` is not in the update mask", key.escape_debug());
            return Err(with_hints(Error::invalid(why).with_field("replace")));
        }
        spec.replaced = request.replace;
        let request = Request {
            etag,
            ..self.save_request(spec, Intent::Modify(mode), request.dry_run, id)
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

    /// Waits until this server's state is as recent as `options` require. Returns the consistency
    /// for the call's other reads.
    async fn read_for_apps(self, options: Option<ReadOptions>) -> Result<Read, CallError> {
        let consistency = convert::consistency(options)?;
        if matches!(consistency, ReadConsistency::Linearizable) {
            return Ok(Read::Linearizable);
        }
        let objects = self.service.objects();
        objects.attributes(self.caller, consistency).await?;
        Ok(Read::Stale)
    }

    async fn change_icon(self, app: &str, image: Vec<u8>) -> CallResult<()> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "changing an app")
            .await?;
        let app_id = find(app, Read::Linearizable, &self.client()).await?.id;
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
        let mode = match request.intent {
            Intent::Create => Mode::Replace,
            Intent::CreateOrResume => Mode::Add,
            Intent::Modify(mode) => mode,
        };
        let repeated = Request::new(request.spec.clone(), Intent::Modify(mode), true);
        let app = match earlier {
            Some(earlier) => answer_retry(repeated, &earlier.value, pasted, self).await?,
            None => match execute(request, pasted, self).await {
                Ok(app) => app,
                Err(failure) => match self.service.sso().earlier_change(self.caller, id).await {
                    Ok(Some(other)) => answer_retry(repeated, &other.value, pasted, self).await?,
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
    let saved = save(request, &client, pasted).await.map_err(with_hints)?;
    let mut plan = describe(&saved.plan);
    let mut app = if dry_run {
        let draft = Draft::default();
        Plan::draft(&[&saved.plan], &client.unvalidated(), &draft).await?;
        if !draft.is_too_large() {
            plan.access = Some(client.preview_access(&draft).await?);
        }
        let groups = AppGroups::read(&client, Read::Linearizable).await?;
        let converter = Converter::new(call, groups, Read::Linearizable).await?;
        converter.planned(&saved).await?
    } else {
        read(&saved.account.id, call).await?.1
    };
    app.plan = Some(plan);
    Ok(app)
}

/// Returns the app to the retry of a request that has made `change`. `repeated` is a dry run of it.
async fn answer_retry(
    repeated: Request,
    change: &ObjectChangeSummary,
    pasted: &Pasted,
    call: Call<'_>,
) -> Result<App, CallError> {
    if change.change_kind != ObjectChangeKind::Changed {
        return Err(reused().into());
    }
    let (account, app) = read(&change.id.to_string(), call).await?;
    if app.name != repeated.spec.name {
        return Err(reused().into());
    }
    // If the app is as that request has left it, the same request has nothing left to do.
    if account.etag == change.version.etag() {
        let client = call.client();
        if save(repeated, &client, pasted).await?.plan.effect() != Effect::Unchanged {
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
    // A flag that is off has no stored value.
    let row = Schema::builtin().by_name(&change.name);
    if row.is_ok_and(|row| matches!(row.syntax, AttributeSyntax::Flag)) {
        for values in [&mut described.old, &mut described.new] {
            if values.is_empty() {
                values.push(false.to_string());
            }
        }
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

/// Converts an error, with what the command line needs for its exit code and hints. The JSON API
/// leaves out metadata that begins with `cli_`.
fn with_hints(error: Error) -> CallError {
    let cause = match error.kind {
        ErrorKind::Invalid => "usage",
        ErrorKind::Input => "input",
        ErrorKind::NoProvider => "no_provider",
        ErrorKind::NotFound(_)
        | ErrorKind::Refused(_)
        | ErrorKind::InvalidLine
        | ErrorKind::KindDiffers
        | ErrorKind::Truncated
        | ErrorKind::Unreadable
        | ErrorKind::Unreachable
        | ErrorKind::PartlyDone
        | ErrorKind::Fault
        | ErrorKind::Request(_) => "",
    };
    let hints = error.hints.join("\n");
    CallError::from(error).with_metadata([("cli_cause", cause.to_owned()), ("cli_hints", hints)])
}

/// Reads the configuration of single sign-on. Fails if it is not set up.
async fn read_sso(client: &Client) -> Result<SsoConfiguration, CallError> {
    require_issuer(client.sso().await?).map_err(with_hints)
}

/// Reads an app by its name or ID.
async fn read(name: &str, call: Call<'_>) -> Result<(Account, App), CallError> {
    let account = find(name, Read::Linearizable, &call.client()).await?;
    let app = to_app(&account, Read::Linearizable, call).await?;
    Ok((account, app))
}

async fn to_app(account: &Account, read: Read, call: Call<'_>) -> Result<App, CallError> {
    // This call may have changed the groups since it was authenticated.
    let caller = call.caller.clone().after_request();
    let consistency = if read == Read::Stale {
        ReadConsistency::Stale
    } else {
        ReadConsistency::Linearizable
    };
    let groups = {
        let objects = call.service.objects();
        let reader = objects.reader(&caller, consistency).await?;
        AppGroups::search(account, &reader).await?
    };
    let converter = Converter::new(call, groups, read).await?;
    Ok(converter.stored(account).await?)
}

async fn find(name: &str, read: Read, client: &Client) -> Result<Account, CallError> {
    let names = Names::read(client, read).await?;
    let account = match client.get_account(&AccountName::meant_by(name), read).await {
        Err(quorid_api::Error::Rejected(why)) if why.code == Code::NotFound => {
            return Err(stored::not_found(name).into());
        }
        other => other?,
    };
    let mut normalized = account.clone();
    names.normalize(&mut normalized.attributes);
    if is_client(&normalized) {
        return Ok(account);
    }
    let error = with_hints(stored::not_found(name));
    Err(error.with_metadata([("cli_cause", "usage".to_owned())]))
}
