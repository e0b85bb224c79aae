//! Authentication by `private_key_jwt`.

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use rcgen::{KeyPair, PublicKeyData as _};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use serde_json::{Value, json};

use super::{Apis, BILLING, ISSUER, SsoTestbed, document, encoded};

struct Key(KeyPair);

impl Key {
    async fn for_machine(apis: &Apis, machine: &str) -> Self {
        let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let public = BASE64_STANDARD.encode(pair.subject_public_key_info());
        apis.set(machine, "client_key", &public).await;
        Self(pair)
    }

    /// Signs an assertion of `reports`. `changes` replaces its claims, and removes those that are
    /// null.
    fn sign(&self, apis: &Apis, header: &Value, changes: &Value) -> String {
        let now_s = apis.servers[0].server.service().time().0 / 1_000;
        let mut claims = json!({ "iss": "reports", "sub": "reports", "aud": ISSUER, "exp": now_s + 300, "jti": "1" });
        let fields = claims.as_object_mut().expect("an object");
        fields.extend(changes.as_object().expect("an object").clone());
        fields.retain(|_, value| !value.is_null());
        let signed = [header, &claims]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::from_pkcs8(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            self.0.serialized_der(),
            &random,
        );
        let signature = key
            .expect("a P-256 key")
            .sign(&random, signed.as_bytes())
            .expect("signed");
        format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
    }
}

async fn request(apis: &Apis, server: usize, assertion: &str) -> Value {
    let form = encoded(&[
        ("grant_type", "client_credentials"),
        ("resource", BILLING),
        (
            "client_assertion_type",
            "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        ),
        ("client_assertion", assertion),
    ]);
    document(
        &apis.http[server]
            .send("POST", "/oauth2/token", &[], &form)
            .await,
    )
    .1
}

#[tokio::test(flavor = "multi_thread")]
async fn no_two_servers_accept_one_assertion() {
    let apis = Apis::with(SsoTestbed::start_three().await).await;
    let (key, header) = (
        Key::for_machine(&apis, "reports").await,
        json!({ "alg": "ES256" }),
    );
    let assertion = key.sign(&apis, &header, &json!({}));
    let (first, second, third) = tokio::join!(
        request(&apis, 0, &assertion),
        request(&apis, 1, &assertion),
        request(&apis, 2, &assertion)
    );
    let answers = [first, second, third];
    let refused = answers
        .iter()
        .filter(|answer| answer["error"] == "invalid_client");
    assert!(refused.count() >= 2, "{answers:?}");
    let same_id = key.sign(&apis, &header, &json!({ "aud": [ISSUER] }));
    assert!(
        request(&apis, 0, &same_id).await["error_description"]
            .to_string()
            .contains("already used")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_unsigned_or_misdirected_assertion_is_refused_and_audited() {
    let apis = Apis::start().await;
    let (own, foreign) = (
        Key::for_machine(&apis, "reports").await,
        Key::for_machine(&apis, "orders").await,
    );
    let (es256, valid) = (json!({ "alg": "ES256", "kid": "any" }), json!({}));
    let now_s = apis.servers[0].server.service().time().0 / 1_000;
    let none = own.sign(&apis, &json!({ "alg": "none" }), &valid);
    let mut wrong = vec![
        foreign.sign(&apis, &es256, &valid),
        format!("{}.", none.rsplit_once('.').unwrap().0),
        none,
        own.sign(&apis, &json!({ "alg": "HS256" }), &valid),
        own.sign(&apis, &json!({ "alg": "ES256", "typ": "at+jwt" }), &valid),
        own.sign(&apis, &json!({ "alg": "ES256", "crit": ["b64"] }), &valid),
        "a.b.c".to_owned(),
    ];
    let changes = [
        json!({ "iss": "orders" }),
        json!({ "iss": "orders", "sub": "orders" }),
        json!({ "aud": format!("{ISSUER}/oauth2/token") }),
        json!({ "aud": [ISSUER, "https://other.example.org"] }),
        json!({ "aud": null }),
        json!({ "exp": now_s - 1 }),
        json!({ "exp": now_s + 7_200 }),
        json!({ "exp": null }),
        json!({ "nbf": now_s + 3_000 }),
        json!({ "jti": null }),
    ];
    wrong.extend(changes.iter().map(|change| own.sign(&apis, &es256, change)));
    let mut audit = apis.servers[0].audit();
    for (number, assertion) in wrong.iter().enumerate() {
        assert_eq!(
            request(&apis, 0, assertion).await["error"],
            "invalid_client",
            "{number}"
        );
        audit
            .until(|line| line["action"] == "issue_token" && line["outcome"] == "refused")
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_assertion_gets_one_token_which_ends_with_its_key() {
    let apis = Apis::start().await;
    let (key, header) = (
        Key::for_machine(&apis, "reports").await,
        json!({ "alg": "ES256", "typ": "JWT" }),
    );
    let assertion = key.sign(&apis, &header, &json!({}));
    let tokens = request(&apis, 0, &assertion).await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        true
    );
    assert_eq!(
        request(&apis, 0, &assertion).await["error"],
        "invalid_client"
    );

    let next = Key::for_machine(&apis, "reports").await;
    assert_eq!(
        apis.introspect(&apis.billing, &tokens).await["active"],
        false
    );
    let new = json!({ "jti": "2" });
    assert_eq!(
        request(&apis, 0, &key.sign(&apis, &header, &new)).await["error"],
        "invalid_client"
    );
    apis.set("reports", "disabled", "true").await;
    assert_eq!(
        request(&apis, 0, &next.sign(&apis, &header, &new)).await["error"],
        "invalid_client"
    );
}
