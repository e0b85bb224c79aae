//! Fuzz target for the files of `quorid migrate keycloak`.

use std::{collections::BTreeSet, ops::ControlFlow, sync::Arc};

use quorid_directory::{Schema, Username};
use quorid_formats::{
    columns::ImportColumnRules,
    entries::stored_username,
    keycloak::{self, Realm, Record, Site, Survey, User, UserRules},
};
use serde_json::{Value, json};

/// Checks that an export is either refused with a reason, or translated whole.
pub fn check(data: &[u8]) {
    let mut users = Vec::new();
    let realms = keycloak::read(data, &mut |_, _, user| {
        users.push(user);
        ControlFlow::Continue(())
    });
    match realms {
        Err(why) => assert_ne!(why, ""),
        Ok(realms) => realms
            .iter()
            .for_each(|realm| check_realm(realm, &survey(data), &users)),
    }
}

fn survey(data: &[u8]) -> Survey {
    let mut survey = Survey::default();
    let read = keycloak::read(data, &mut |_, _, user| {
        survey.add(user);
        ControlFlow::Continue(())
    });
    assert!(read.is_ok());
    survey
}

/// Checks that each client and provider gets a valid username that nobody else has, and values that
/// the servers take.
fn check_realm(realm: &Realm, survey: &Survey, users: &[User]) {
    let humans = users.iter().filter(|user| user.is_user());
    let mut names: BTreeSet<_> = humans.map(|user| stored_username(&user.username)).collect();
    let columns = ImportColumnRules::new(Schema::builtin(), Vec::new(), Vec::new(), true)
        .expect("there are no options");
    let site = Site::new(realm, survey, &columns);
    let providers = site.providers.iter().map(|provider| &provider.record);
    for Record {
        name, attributes, ..
    } in site
        .clients
        .iter()
        .map(|client| &client.record)
        .chain(providers.clone())
    {
        assert!(Username::parse(name).is_ok(), "`{name}` is invalid");
        assert!(names.insert(name.clone()), "`{name}` is taken");
        for (number, values) in attributes {
            let row = Schema::builtin().by_number(*number).expect("built in");
            assert!(
                values.len() <= row.values_max
                    && values.iter().all(|value| row.syntax.parse(value).is_ok())
            );
        }
    }
    let rules = UserRules {
        columns,
        owner: "keycloak:office".to_owned(),
        trusts_addresses: false,
        other_passkey_hosts: [None, None],
        claimed_attributes: site.claimed_attributes.clone(),
        providers: providers
            .map(|record| (record.source_name.clone(), record.name.clone()))
            .collect(),
        site: Arc::new(site),
    };
    users.iter().for_each(|user| check_user(user, &rules));
}

/// Checks that a second migration of the same user changes nothing.
fn check_user(user: &User, rules: &UserRules<'_>) {
    let first = rules.translate(user);
    let groups = rules.site.groups().len();
    assert!(first.groups.iter().all(|index| *index < groups));
    let line = rules.translate(user).into_line(rules, Some(&first.state()));
    assert!(line.password.is_none() && line.password_hash.is_none());
    assert!(line.credentials.is_none() && line.cleared.is_empty());
}

/// Initial inputs for the fuzzer: a realm for each part of an export, and a list of realms.
pub fn seeds() -> Vec<Vec<u8>> {
    let realms = [
        groups_and_roles(),
        clients(),
        flows_and_mappers(),
        providers(),
        credentials(),
    ];
    let list = Value::from(realms.to_vec());
    let all = realms.iter().chain([&list]);
    all.map(|export| export.to_string().into_bytes()).collect()
}

fn groups_and_roles() -> Value {
    json!({
        "realm": "office",
        "verifyEmail": true,
        "groups": [{"name": "staff", "path": "/staff", "subGroups": [{"name": "writers", "realmRoles": ["author"]}]}],
        "roles": {
            "realm": [{"name": "author", "composites": {"realm": ["reader"], "client": {"wiki": ["admin"]}}}, {"name": "reader"}],
            "client": {"wiki": [{"name": "admin"}]},
        },
        "clients": [{"clientId": "wiki", "redirectUris": ["https://wiki.example.org/in"]}],
        "users": [{
            "id": "1", "username": "ana", "enabled": true, "email": "ana@example.org", "emailVerified": true,
            "firstName": "Ana", "attributes": {"locale": ["de"]},
            "groups": ["/staff/writers"], "realmRoles": ["author"], "clientRoles": {"wiki": ["admin"]},
        }],
    })
}

fn clients() -> Value {
    json!({
        "realm": "office",
        "clients": [
            {
                "clientId": "Ana", "secret": "Vq3hT8xLw2ZpR6mKc9JdB4nYs7FgA1uE", "serviceAccountsEnabled": true,
                "rootUrl": "https://a.example", "redirectUris": ["/in", "https://b.example/*"],
                "attributes": {"post.logout.redirect.uris": "+##/out", "backchannel.logout.url": "https://a.example/out"},
            },
            {"clientId": "https://c.example/app", "publicClient": true, "redirectUris": ["http://localhost/*"]},
            {"clientId": "other", "protocol": "saml"},
        ],
        "users": [{"username": "ana"}, {"username": "service-account-ana", "serviceAccountClientId": "Ana"}],
    })
}

fn flows_and_mappers() -> Value {
    let mapper = |kind: &str, config: Value| json!({"protocolMapper": format!("oidc-{kind}-mapper"), "config": config});
    json!({
        "realm": "office",
        "browserFlow": "own",
        "authenticationFlows": [
            {"alias": "own", "authenticationExecutions": [
                {"requirement": "REQUIRED", "authenticator": "auth-username-password-form"},
                {"requirement": "CONDITIONAL", "flowAlias": "second"},
            ]},
            {"alias": "second", "authenticationExecutions": [
                {"requirement": "REQUIRED", "authenticator": "conditional-level-of-authentication"},
                {"requirement": "REQUIRED", "authenticator": "auth-otp-form"},
            ]},
        ],
        "clientScopes": [{"name": "read", "protocolMappers": [
            mapper("audience", json!({"included.custom.audience": "api", "access.token.claim": "true"})),
            mapper("usermodel-attribute", json!({"claim.name": "a.b", "user.attribute": "Pet", "id.token.claim": "true"})),
            mapper("hardcoded-role", json!({"role": "wiki.admin"})),
        ]}],
        "scopeMappings": [{"clientScope": "read", "roles": ["reader"]}],
        "clients": [{
            "clientId": "wiki", "redirectUris": ["/*"], "fullScopeAllowed": false, "optionalClientScopes": ["read"],
            "attributes": {"minimum.acr.value": "2", "access.token.lifespan": "90"},
        }],
        "users": [{"username": "ana", "attributes": {"Pet": ["cat"]}, "realmRoles": ["reader", "default-roles-office"]}],
    })
}

fn providers() -> Value {
    json!({
        "realm": "office",
        "identityProviders": [
            {"alias": "github", "providerId": "github", "config": {"clientId": "a", "clientSecret": "b"}},
            {"alias": "other", "providerId": "oidc", "config": {"clientId": "a", "clientSecret": "b", "issuer": "https://a.example"}},
        ],
        "users": [{"username": "ana", "federatedIdentities": [{"identityProvider": "github", "userId": "7"}]}],
    })
}

fn credentials() -> Value {
    let user = |kind: &str, secret: &Value, data: Value| {
        let credential = json!({"type": kind, "secretData": secret.to_string(), "credentialData": data.to_string()});
        json!({"id": "1", "username": "ana", "credentials": [credential]})
    };
    let hash = json!({"value": "J8lM7XPRk6qo4qF4KjLF4u9eqZE6K0bNXnBihF5axU8=", "salt": "MDEyMzQ1Njc4OWFiY2RlZg=="});
    let argon2 = json!({"memory": ["7168"], "type": ["id"], "parallelism": ["1"]});
    json!({
        "realm": "office",
        "users": [
            user("password", &hash, json!({"hashIterations": 1000, "algorithm": "pbkdf2-sha256"})),
            user("password", &hash, json!({"hashIterations": 5, "algorithm": "argon2", "additionalParameters": argon2})),
            user("otp", &json!({"value": "k7Qw2LxP9aRt5ZbN3mVc"}), json!({"digits": 6, "period": 30})),
            user("webauthn", &json!({}), json!({"credentialId": "AQID", "credentialPublicKey": "pQECAyYgAQ", "counter": 1})),
        ],
    })
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("keycloak_exports", check, seeds);
}
