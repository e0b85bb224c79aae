//! Compares the reports with the doors, with earlier reports, and with the preview of each step.

use std::collections::BTreeSet;

use quorid_api::proto::{
    AccessEntry, AccessPage, AccessQuery, ListAccessRequest, reports_client::ReportsClient,
};

use super::{
    model::{APPS, Key, MACHINES, NEVER, SCOPES, USERS, asked_api},
    world::World,
};

/// An account, a resource, and one of its roles or scopes there. `None` stands for the access
/// itself.
type Right = (String, String, Option<String>);

/// The report after each step.
#[derive(Default)]
pub(super) struct Reports(Vec<(Vec<AccessEntry>, AccessPage)>);

impl Reports {
    /// `admitted` are those whom the doors let in now.
    pub(super) async fn check(&mut self, world: &World, admitted: &BTreeSet<(Key, Key)>) {
        let (entries, page) = list(world, AccessQuery::default()).await;
        check_doors(world, &entries, admitted);
        if let Some((effects, (earlier, _))) = world.take_effects().zip(self.0.last()) {
            let mut gained = BTreeSet::new();
            let mut lost = BTreeSet::new();
            for change in effects.changes {
                let account = change.account.expect("an account").id;
                let resource = change.resource.expect("a resource").id;
                for (set, names, word) in [
                    (&mut gained, change.gained, "gained"),
                    (&mut lost, change.lost, "lost"),
                ] {
                    let names = names
                        .into_iter()
                        .map(Some)
                        .chain((change.change == word).then_some(None));
                    set.extend(names.map(|name| (account.clone(), resource.clone(), name)));
                }
            }
            assert_eq!(
                gained,
                &permissions(&entries) - &permissions(earlier),
                "gains in the preview"
            );
            assert_eq!(
                lost,
                &permissions(earlier) - &permissions(&entries),
                "losses in the preview"
            );
        }
        self.0.push((entries, page));
        self.check_earlier(world, self.0.len() / 2).await;
    }

    /// Asks for the report of each step again.
    pub(super) async fn check_all_earlier(&self, world: &World) {
        for step in 0..self.0.len() {
            self.check_earlier(world, step).await;
        }
    }

    async fn check_earlier(&self, world: &World, step: usize) {
        let (recorded, page) = &self.0[step];
        let query = AccessQuery {
            time: page.time,
            revision: page.revision,
            page_size: 8,
            ..AccessQuery::default()
        };
        assert_eq!(&list(world, query).await.0, recorded, "report {step}");
    }
}

fn check_doors(world: &World, entries: &[AccessEntry], admitted: &BTreeSet<(Key, Key)>) {
    let model = &world.model;
    let find = |account, service| {
        entries.iter().find(|entry| {
            entry
                .account
                .as_ref()
                .is_some_and(|holder| holder.login_name == model.name(account))
                && entry
                    .resource
                    .as_ref()
                    .is_some_and(|resource| resource.name == model.name(service))
        })
    };
    let calls = |account, client, api, scopes: &[&str]| {
        find(account, api).is_some_and(|entry| {
            entry.clients.iter().any(|name| name == model.name(client))
                && entry
                    .scopes
                    .iter()
                    .any(|scope| scopes.contains(&scope.as_str()))
        })
    };
    for user in USERS {
        for app in APPS {
            let entry = find(user, app);
            let reported = entry.map(|entry| {
                let end_s = entry
                    .end_time
                    .map_or(NEVER, |end| world.model_time(end.seconds));
                (
                    entry.roles.iter().map(String::as_str).collect::<Vec<_>>(),
                    end_s,
                )
            });
            let expected = model
                .access(user, app, None)
                .filter(|_| model.has_flow(app, "authorization_code"));
            assert_eq!(
                reported,
                expected.map(|access| (access.permissions, access.until_s)),
                "report of {user} at {app}"
            );
            let has_api = asked_api(app).is_none_or(|(api, scopes)| calls(user, app, api, scopes));
            let gets_in = entry.is_some() && has_api && model.has_session(user);
            assert_eq!(
                gets_in,
                admitted.contains(&(user, app)),
                "report and door of {user} at {app}"
            );
        }
    }
    for (client, api) in MACHINES {
        let gets_in =
            calls(client, client, api, &SCOPES) && model.values(client, "needs_dpop").is_empty();
        assert_eq!(
            gets_in,
            admitted.contains(&(client, api)),
            "report and door of {client} at {api}"
        );
    }
}

/// Reads all pages, without the days of last use, which the model does not have.
async fn list(world: &World, mut query: AccessQuery) -> (Vec<AccessEntry>, AccessPage) {
    let mut entries = Vec::new();
    loop {
        let request = ListAccessRequest {
            query: Some(query.clone()),
            ..ListAccessRequest::default()
        };
        let response = ReportsClient::new(world.site.admin.clone())
            .list_access(request)
            .await
            .expect("a report")
            .into_inner();
        entries.extend(response.entries.into_iter().map(|entry| AccessEntry {
            last_opened_day: None,
            ..entry
        }));
        let page = response.page.expect("a page");
        if page.next_page_token.is_empty() {
            return (entries, page);
        }
        query.page_token = page.next_page_token;
    }
}

fn permissions(entries: &[AccessEntry]) -> BTreeSet<Right> {
    let mut permissions = BTreeSet::new();
    for entry in entries.iter().cloned() {
        let account = entry.account.expect("an account").id;
        let resource = entry.resource.expect("a resource").id;
        let names = entry
            .roles
            .into_iter()
            .chain(entry.scopes)
            .map(Some)
            .chain([None]);
        permissions.extend(names.map(|name| (account.clone(), resource.clone(), name)));
    }
    permissions
}
