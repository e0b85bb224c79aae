//! Converts stored apps to the message `App`.

use std::collections::BTreeMap;

use quorid_api::{
    Account, Client, Read,
    proto::{App, AppKind},
};
use quorid_directory::{
    FeatureLevel, REDIRECT_PATTERN, Schema,
    app::{self, Kind},
    client::{self, AddressKind},
};

use super::{
    attribute::{APP_ADDRESS, CLIENT_KEY},
    export::Exporter,
    groups::AppGroups,
    keys::fingerprint,
    message,
    plan::Saved,
    spec::AppSpec,
    stored::{called_apis, client_id, to_service, values},
    warnings,
};
use crate::{
    Result,
    call::Call,
    document::app_attributes,
    model::{names::Names, schema},
    status::CallError,
};

/// Directory data that the conversion needs.
pub(super) struct Converter {
    client: Client,
    read: Read,
    level: FeatureLevel,
    names: Names,
    schema: Schema,
    exporter: Exporter,
}

impl Converter {
    pub(super) async fn new(
        call: Call<'_>,
        groups: AppGroups,
        read: Read,
    ) -> Result<Self, CallError> {
        let client = call.client();
        Ok(Self {
            read,
            level: call.service.level()?,
            names: Names::read(&client, read).await?,
            schema: schema::read(&client, read).await?,
            exporter: Exporter::with_groups(groups),
            client,
        })
    }

    /// Converts an app as the server has returned it.
    pub(super) async fn stored(&self, account: &Account) -> Result<App> {
        let mut app = self.convert(account, |_| {}).await?;
        // Groups store these options, so the account's etag does not cover them.
        let scopes: BTreeMap<_, _> = app.scopes.iter().collect();
        let roles: BTreeMap<_, _> = app.roles.iter().collect();
        let groups = crc32fast::hash(format!("{:?}{scopes:?}{roles:?}", app.groups).as_bytes());
        app.etag = format!("{}-{groups:08x}", account.etag);
        Ok(app)
    }

    /// Converts the result of a dry run.
    pub(super) async fn planned(&self, Saved { plan, account }: &Saved) -> Result<App> {
        self.convert(account, |spec| {
            if spec.groups.is_some() {
                spec.groups = Some(plan.groups().to_vec());
                spec.everybody = Some(plan.is_for_everybody());
            }
            spec.scopes = plan.spec.scopes.clone().or(spec.scopes.take());
            spec.roles = plan.spec.roles.clone().or(spec.roles.take());
        })
        .await
    }

    async fn convert(&self, account: &Account, adjust: impl FnOnce(&mut AppSpec)) -> Result<App> {
        let mut normalized = account.clone();
        self.names.normalize(&mut normalized.attributes);
        let apis = called_apis(&normalized, self.read, &self.names, &self.client).await?;
        let service = to_service(&normalized);
        let mut spec = self.exporter.spec(&normalized, &apis);
        // Unlike an export, the message also has the options that are off.
        spec.options.complete_flags();
        if spec.groups.is_some() {
            spec.everybody.get_or_insert(false);
        }
        spec.preset = None;
        let mut with_fields = vec![CLIENT_KEY];
        with_fields.extend(spec.url.is_some().then_some(APP_ADDRESS));
        spec.attributes = app_attributes::read(account, &self.schema, &with_fields);
        adjust(&mut spec);
        let parsed = app::App::parse(&service);
        let kind = match parsed.kind {
            Kind::App => AppKind::App,
            Kind::Api => AppKind::Api,
            Kind::Machine => AppKind::M2m,
        };
        let keys = values(&normalized, CLIENT_KEY);
        let flows = client::flows(&service, self.level);
        let tried = |kind: AddressKind| {
            kind.pending_addresses(&service)
                .map(str::to_owned)
                .collect()
        };
        let mut options = message::from_spec(&spec);
        options.subject = Schema::standard_name(&options.subject).to_owned();
        for claims in [&mut options.claims, &mut options.staff_claims] {
            for attribute in claims.values_mut() {
                *attribute = self.schema.shown_name(attribute).to_owned();
            }
        }
        Ok(App {
            keys: keys.to_vec(),
            key_fingerprints: keys.iter().map(|key| fingerprint(key)).collect(),
            allowed_flows: flows.map(|flow| flow.as_str().to_owned()).collect(),
            redirect_patterns: service.texts(REDIRECT_PATTERN).map(str::to_owned).collect(),
            tried_redirect_uris: tried(AddressKind::Login),
            tried_logout_uris: tried(AddressKind::Logout),
            warnings: warnings::for_stored_app(&normalized, &[]),
            id: account.id.clone(),
            kind: kind.into(),
            client_id: client_id(&normalized).to_owned(),
            needs_secret: parsed.needs_secret(),
            create_time: account.create_time,
            update_time: account.update_time,
            ..options
        })
    }
}
