//! Lists the apps that use single sign-on: for a person, those that they may log in to; for
//! operators, all apps.

use quorid_directory::{
    AttributeValue, DirectoryObject, OPENS_APP, ObjectId, ObjectKind, REDIRECT_URI, SearchFilter,
    is_app,
};

use super::{
    super::{Caller, DirectoryService, ReadConsistency, Reader, ServiceError},
    SsoApp, to_sso_app,
};

/// Entry in the operators' list of apps that use single sign-on.
#[derive(Debug)]
pub struct SsoAppListItem {
    /// The listed app, with its OpenID Connect client registration.
    pub app: SsoApp,
    /// Whether people can log in to the app now. False if the app is disabled.
    pub is_active: bool,
}

impl Reader {
    /// Returns up to `limit` apps that use single sign-on, sorted by name.
    pub async fn apps(&self, limit: usize) -> Result<Vec<SsoAppListItem>, ServiceError> {
        let filter = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::SERVICES),
            SearchFilter::Present {
                attribute: REDIRECT_URI,
            },
        ]);
        let found = self.all(filter, limit).await?;
        let listed = found
            .iter()
            .filter(|it| is_app(it))
            .map(|app| SsoAppListItem {
                app: to_sso_app(app),
                is_active: self.lets_in(app),
            });
        let mut apps: Vec<_> = listed.collect();
        apps.sort_by_key(|it| it.app.registration.name.to_lowercase());
        Ok(apps)
    }

    /// Returns the groups whose members may log in to an app, sorted by name. If there are none,
    /// everybody may log in to it.
    pub async fn groups_that_open(
        &self,
        app: &ObjectId,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let value = AttributeValue::Text(app.to_string());
        let filter = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::GROUPS),
            SearchFilter::equal(OPENS_APP, value),
        ]);
        let mut groups = self.all(filter, usize::MAX).await?;
        groups.sort_by(|a, b| a.name().cmp(b.name()));
        Ok(groups)
    }

    async fn all(
        &self,
        filter: SearchFilter,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let mut search = self.search(filter, None).await?;
        let mut found = Vec::new();
        while !search.has_ended() && found.len() < limit {
            found.extend(self.next(&mut search, limit - found.len()).await?);
        }
        Ok(found)
    }
}

impl DirectoryService {
    /// Returns the apps that have a start page and that a person may log in to now, sorted by name.
    /// Examines at most `limit` apps.
    pub async fn apps_to_open(
        &self,
        caller: &Caller,
        person: &ObjectId,
        limit: usize,
    ) -> Result<Vec<SsoApp>, ServiceError> {
        let reading = self.reading(caller, ReadConsistency::Stale).await?;
        let mut apps = Vec::new();
        for SsoAppListItem { app, is_active } in reading.apps(limit).await? {
            if is_active && !app.address.is_empty() && self.may_open(&app, person)? {
                apps.push(app);
            }
        }
        Ok(apps)
    }
}
