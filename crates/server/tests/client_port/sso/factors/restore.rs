//! Tests of logins after a backup was restored.

use std::fs::{self, File};

use quorid_api::proto::{BackupRequest, cluster_client::ClusterClient};
use quorid_directory::FeatureLevel;
use quorid_runtime::seams::Clock as _;
use quorid_server::{backup::BackupWriter, check::check, restore::restore};

use super::{LOGIN, ana_with_totp, assert_logged_in, enter_code, second_page, step_up::link};
use crate::{
    sso::{
        back_channel::{listen, wait_for_notice},
        browser::SsoTestBrowser,
        forward_auth::{CALLBACK, PAGE, Visitor},
        testbed::{self, SsoTestHttpClient, SsoTestbed},
    },
    support::TestServer,
};

/// Replaces the server by one that is restored from its encrypted backup.
pub(in crate::sso) async fn restore_server(bed: &mut SsoTestbed) {
    let server = bed.servers.remove(0);
    let folder = server.ca.dir.path().to_owned();
    let file = folder.join("backup");
    let recipient = age::pq::Identity::generate().to_public().to_string();
    let recipients = [recipient.parse().expect("a recipient")];
    let (mut writer, keys) =
        BackupWriter::new(File::create(&file).expect("a file"), &recipients).expect("begun");
    let request = BackupRequest {
        min_revision: 0,
        with_cluster_secret: true,
    };
    let parts = ClusterClient::new(bed.admin.clone()).backup(request).await;
    let mut parts = parts.expect("a backup").into_inner();
    while let Some(part) = parts.message().await.expect("a part") {
        writer.write(&part).expect("written");
    }
    writer.finish().expect("finished");

    let now = server.clock.now();
    let server = server.restarted(|own| {
        let data = folder.join(&own.name);
        fs::rename(&data, folder.join("old")).expect("moved");
        restore(
            &file,
            &keys,
            &data,
            own.clone(),
            &quorid_server::restore::RestoreOptions {
                now,
                ..Default::default()
            },
        )
        .expect("restored");
        assert_eq!(check(&data).expect("checked").problems, []);
    });
    let server = server.await;
    bed.http = vec![SsoTestHttpClient(server.connect_http().await)];
    bed.admin = server.connect_as_admin().await;
    bed.servers.push(server);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_ends_all_logins_and_keeps_keys_and_factors() {
    for level in [FeatureLevel(12), FeatureLevel::SUPPORTED] {
        let server = TestServer::start_at_level(level).await;
        let (mut bed, totp, _) = ana_with_totp(SsoTestbed::with(vec![server]).await).await;
        let (gitea, cli) = (bed.gitea.clone(), bed.cli.clone());
        let notices = listen(&bed, "cli").await;
        let mut ana = bed.browser();
        let page = second_page(&mut ana, LOGIN).await;
        let code = totp.next_code(&bed);
        assert_logged_in(
            ana.press(&page, "Continue", &[("code", &code), ("remember", "yes")])
                .await,
        );
        let told = bed.tokens(&cli, &mut ana, &[]).await;
        let online = bed.tokens(&gitea, &mut ana, &[]).await;
        let offline = bed
            .tokens(&gitea, &mut ana, &[("scope", "openid offline_access")])
            .await;
        bed.create_user("ben").await;
        let link = link(&bed, "ben").await;
        bed.set("gitea", "redirect_uri", CALLBACK).await;
        let mut visitor = Visitor::new(ana.clone());
        visitor.log_in(PAGE).await;
        let keys = bed.http().get("/oauth2/jwks").await.into_body();

        for is_restored in [false, true] {
            if is_restored {
                restore_server(&mut bed).await;
            }
            let http = bed.http();
            assert_eq!(http.get("/oauth2/jwks").await.into_body(), keys);
            (ana.http, visitor.browser.http) = (http.clone(), http.clone());
            let mut device = bed.browser();
            device.device.clone_from(&ana.device);
            let shows = async |mut browser: SsoTestBrowser, path: &str, text: &str| {
                browser.open(path).await.page().1.contains(text)
            };
            for (way, works) in [
                ("cookie", shows(ana.clone(), "/console", "Log out").await),
                (
                    "link",
                    shows(bed.browser(), &link, "Set password and log in").await,
                ),
                (
                    "access",
                    http.user_info(&online["access_token"]).await.0 == 200,
                ),
                (
                    "offline access",
                    http.user_info(&offline["access_token"]).await.0 == 200,
                ),
                (
                    "refresh",
                    gitea.refresh(http, &online["refresh_token"]).await.0 == 200,
                ),
                (
                    "offline refresh",
                    gitea.refresh(http, &offline["refresh_token"]).await.0 == 200,
                ),
                ("proxy", visitor.passes(PAGE).await),
                (
                    "device",
                    device
                        .log_in(LOGIN, "ana")
                        .await
                        .page()
                        .1
                        .contains("Log out"),
                ),
            ] {
                assert_eq!(works, !is_restored, "{way} at level {level}");
            }
        }

        wait_for_notice(&notices, &told).await;
        let page = second_page(&mut ana, LOGIN).await;
        assert_logged_in(enter_code(&mut ana, &page, &totp.next_code(&bed)).await);
        bed.set("gitea", "redirect_uri", testbed::CALLBACK).await;
        let new = bed.tokens(&gitea, &mut ana, &[]).await;
        for (tokens, status) in [(new, 200), (online, 400)] {
            assert_eq!(
                gitea.refresh(bed.http(), &tokens["refresh_token"]).await.0,
                status
            );
        }
    }
}
