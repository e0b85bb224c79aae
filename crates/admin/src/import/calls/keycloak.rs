//! `Bulk.ImportRealm`: migrates an uploaded export of Keycloak.

use std::{
    io::{self, BufRead},
    time::{Duration, UNIX_EPOCH},
};

use bytes::Bytes;
use quorid_api::proto::{ImportRealmRequest, ImportReport, Plan};
use quorid_formats::ReadOptions;
use quorid_service::ServiceError;
use zeroize::Zeroizing;

use super::{Collector, Wording, invalid, list, non_empty};
use crate::{
    Error, Result,
    call::{Call, CallResult},
    import::{
        Survey,
        keycloak::{Export, ExportFile, Observer, RealmMigration, RealmOptions},
        report::Recorder,
        upload::RECORDS_MAX,
    },
    reconcile::difference::Difference,
};

impl Call<'_> {
    pub(crate) async fn import_realm(
        self,
        request: ImportRealmRequest,
    ) -> CallResult<ImportReport> {
        let content = Zeroizing::new(request.file);
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "migrating a realm")
            .await?;
        let options = RealmOptions {
            realm: non_empty(&request.realm).map(str::to_owned),
            keycloak_host: non_empty(&request.keycloak_host).map(str::to_owned),
            trust_addresses: request.trust_emails,
            without_providers: list("without_provider", &request.without_provider)?,
            short_secrets: request.short_secrets,
            merge_realms: request.merge_realms,
            delete: request.delete,
            approve: Some(request.approve as usize),
        };
        let read_options = ReadOptions {
            map: list("map", &request.map)?,
            ignore: list("ignore", &request.ignore)?,
            ..ReadOptions::default()
        };
        let update = true;
        let upload = self.upload(content, read_options, update).await?;
        let columns = upload
            .rules()
            .map_err(|error| invalid("map", &Wording::PLAIN.apply(&error.message)))?;
        let export = self.frontend.threads.run_in_pool({
            let upload = upload.clone();
            let options = options.clone();
            move || {
                let file = upload.content.clone();
                Export::open(file.name(), vec![file], &options, &upload.rules()?)
            }
        });
        let export = export.await.map_err(ServiceError::from)?.map_err(|error| {
            // The parser quotes a value that has the wrong type, which may be a secret.
            let message = Wording { hides_values: true }.apply(&error.message);
            invalid(error.field.unwrap_or("file"), &message)
        })?;
        if export.user_count > RECORDS_MAX {
            let why = "the realm has more than a million users; use `quorid migrate keycloak`";
            return Err(invalid("file", why));
        }

        let mut import = self.importer(&upload, request.dry_run);
        let mut plan = Plan::default();
        let migration = Box::pin(RealmMigration::new(export, options, &import, &mut plan)).await?;
        let mut report = Recorder::new(Collector::new(Survey::default(), false), &import);
        let now = UNIX_EPOCH + Duration::from_millis(self.frontend.clock.now().0);
        let result =
            Box::pin(migration.run(&mut import, columns, now, &mut plan, &mut report)).await;
        report.count_realm_groups(&plan.items);
        let is_dry_run = import.client.is_dry_run();
        let mut report = report.into_report().finish(result.err(), is_dry_run)?;
        let users = report.plan.take().unwrap_or_default();
        plan.items.extend(users.items);
        plan.warnings.extend(users.warnings);
        report.plan = Some(plan);
        self.at_current_revision(report)
    }
}

impl ExportFile for Bytes {
    fn name(&self) -> String {
        "the export".to_owned()
    }

    fn bytes(&self) -> u64 {
        self.len() as u64
    }

    fn open(&self) -> io::Result<impl BufRead> {
        Ok(&self[..])
    }
}

impl Observer for Plan {
    type Error = Error;

    const CLIENT_KIND: &'static str = "app";

    fn done(&mut self, difference: &Difference) -> Result {
        self.items.push(difference.into());
        Ok(())
    }

    fn warn(&mut self, warning: &str) {
        self.warnings.push(warning.to_owned());
    }

    fn note(&mut self, note: &str) {
        self.warn(note);
    }
}
