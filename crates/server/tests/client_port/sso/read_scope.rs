//! Tests of what an admin's token does not get with only the read scope.

use quorid_api::proto::{
    ChangeCertificatesRequest, ChangeSiteRequest, CreateTokenRequest, GetCertificatesRequest,
    GetSiteRequest, LdapSourceSettings, ListSourcesRequest, MailSettings, SealedCaKey,
    SetSourceRequest, SourceSettings, certificates_client::CertificatesClient,
    site_client::SiteClient, sources_client::SourcesClient, tokens_client::TokensClient,
};
use quorid_server::backup::BackupPublicKey;
use quorid_service::secret_fingerprint;
use ring::digest::{SHA256, digest};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::net::TcpListener;

use super::testbed::{SsoTestbed, create};
use crate::support::with_login;

const SEALED_KEY: &str = "age-encryption.org/v1";
const PASSWORD: &str = "open barley";

#[tokio::test(flavor = "multi_thread")]
async fn only_the_write_scope_gets_the_ca_key_and_the_fingerprints_of_passwords() {
    let testbed = SsoTestbed::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    store_ca_key(&testbed).await;
    store_passwords(&testbed, &address).await;
    create(&testbed.admin, "service", "monitor", &[]).await;
    testbed
        .create_group("automation", Some("operator"), "monitor")
        .await;

    let channel = testbed.servers[0].connect_without_certificate().await;
    let mut certificates = CertificatesClient::new(channel.clone());
    let mut site = SiteClient::new(channel.clone());
    let mut sources = SourcesClient::new(channel);
    let real = secret_fingerprint(PASSWORD.as_bytes());
    for (scope, key, fingerprint) in [("write", SEALED_KEY, real.as_str()), ("read", "", "hidden")]
    {
        let login = create_login(&testbed, scope).await;
        for stale in [false, true] {
            let request = with_login(&login, GetCertificatesRequest { stale });
            let status = certificates.get_certificates(request).await.expect("read");
            let ciphertext = &status.get_ref().ca_key[0].ciphertext;
            assert_eq!(ciphertext, key.as_bytes(), "{scope}");
        }
        let request = with_login(&login, GetSiteRequest::default());
        let settings = site.get_site(request).await.expect("read").into_inner();
        assert_eq!(settings.mail_secret_fingerprint, fingerprint, "{scope}");
        let request = with_login(&login, ListSourcesRequest::default());
        let list = sources.list_sources(request).await.expect("read");
        let source = &list.get_ref().sources[0];
        assert_eq!(source.bind_password_fingerprint, fingerprint, "{scope}");
    }
}

async fn store_ca_key(testbed: &SsoTestbed) {
    let file = testbed.servers[0].ca.dir.path().join("ca.crt");
    let ca = CertificateDer::from_pem_file(file).expect("a certificate");
    let request = ChangeCertificatesRequest {
        ca_key: vec![SealedCaKey {
            recipient: BackupPublicKey::generate().0.to_string(),
            ciphertext: SEALED_KEY.into(),
            ca_fingerprint: digest(&SHA256, &ca).as_ref().to_vec(),
        }],
        ..ChangeCertificatesRequest::default()
    };
    let mut client = CertificatesClient::new(testbed.admin.clone());
    client.change_certificates(request).await.expect("stored");
}

/// Stores an SMTP server and a paused LDAP source at `address`, without contacting it.
async fn store_passwords(testbed: &SsoTestbed, address: &str) {
    let email = ChangeSiteRequest {
        mail: Some(MailSettings {
            server: address.to_owned(),
            from: "id@example.org".to_owned(),
            user: "quorid".to_owned(),
            ..MailSettings::default()
        }),
        mail_secret: PASSWORD.to_owned(),
        skip_test: true,
        ..ChangeSiteRequest::default()
    };
    let mut site = SiteClient::new(testbed.admin.clone());
    site.change_site(email).await.expect("stored");

    let source = SetSourceRequest {
        settings: Some(SourceSettings {
            name: "corp".to_owned(),
            paused: true,
            ldap: Some(LdapSourceSettings {
                urls: vec![format!("ldaps://{address}")],
                bind_dn: "cn=quorid,dc=example,dc=org".to_owned(),
                ..LdapSourceSettings::default()
            }),
            ..SourceSettings::default()
        }),
        bind_password: PASSWORD.to_owned(),
        skip_test: true,
        ..SetSourceRequest::default()
    };
    let mut sources = SourcesClient::new(testbed.admin.clone());
    sources.set_source(source).await.expect("stored");
}

/// Creates an API token for the service account monitor, and returns `username:token`.
async fn create_login(testbed: &SsoTestbed, scope: &str) -> String {
    let request = CreateTokenRequest {
        account: "accounts/login:monitor".to_owned(),
        scope: scope.to_owned(),
        ..CreateTokenRequest::default()
    };
    let mut tokens = TokensClient::new(testbed.admin.clone());
    let created = tokens.create_token(request).await.expect("created");
    format!("monitor:{}", created.into_inner().text)
}
