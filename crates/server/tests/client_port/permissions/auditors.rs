//! An auditor reads what a user manager reads, and changes nothing.

use quorid_api::proto::groups_client::GroupsClient;
use quorid_runtime::access::AccessMode;
use tonic::Code;

use super::{
    AuthorizationTestGrpcClient, TABLE, TestGrpcCallMode, add_leaver, fill, group, join, new_user,
};
use crate::support::{TestServer, accounts};

#[tokio::test(flavor = "multi_thread")]
async fn an_auditor_is_refused_every_call_but_the_reads_of_a_user_manager() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    add_leaver(&admin).await;
    accounts(&admin)
        .create_account(new_user("audrey", "secret"))
        .await
        .expect("made");
    let mut groups = GroupsClient::new(admin);
    groups
        .create_group(group("auditors", Some("auditor")))
        .await
        .expect("made");
    groups
        .change_members(join("auditors", "audrey"))
        .await
        .expect("joined");
    let auditor = AuthorizationTestGrpcClient {
        channel: server.connect_without_certificate().await,
        login: Some("audrey:secret"),
        how: TestGrpcCallMode::Single,
        number: 0,
    };

    // The table reverts a change that does not exist, which readers of the history may learn.
    for (what, may) in TABLE.iter().filter(|(what, _)| *what != "RevertChange") {
        let is_read = ["Count", "Get", "List", "Preview", "Watch"]
            .iter()
            .any(|verb| what.starts_with(verb));
        let is_allowed =
            may.contains('x') || may.contains('m') && is_read && *what != "ListInvitations";
        let result = auditor.call(what).await;
        let is_refused = result
            .as_ref()
            .is_err_and(|status| status.code() == Code::PermissionDenied);
        assert_eq!(is_refused, !is_allowed, "{what}: {result:?}");
    }
}
