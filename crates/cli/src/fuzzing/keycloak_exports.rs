//! Fuzz target for the files of `quorid migrate keycloak`.

use std::{collections::BTreeSet, ops::ControlFlow};

use quorid_directory::{LoginName, Schema};
use quorid_formats::{
    columns::ImportColumnRules,
    keycloak::{self, PersonRules, Realm, Site, User},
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
        Ok(realms) => realms.iter().for_each(|it| check_realm(it, &users)),
    }
}

/// Checks that each client and provider gets a valid login name that nobody else has.
fn check_realm(realm: &Realm, users: &[User]) {
    let mut names = BTreeSet::from_iter(users.iter().map(|it| it.username.clone()));
    let site = Site::new(realm, &|name| names.contains(name));
    let of_providers = site.providers.iter().map(|it| &it.settings.name);
    for name in site.clients.iter().map(|it| &it.name).chain(of_providers) {
        assert!(LoginName::parse(name).is_ok(), "`{name}` is invalid");
        assert!(names.insert(name.clone()), "`{name}` is taken");
    }
    let rules = PersonRules {
        columns: ImportColumnRules::new(Schema::builtin(), Vec::new(), Vec::new(), true)
            .expect("there are no options"),
        owner: "keycloak:office".to_owned(),
        trusts_addresses: false,
        passkeys_work: [true; 2],
        providers: site
            .providers
            .iter()
            .map(|it| (it.alias.clone(), it.settings.name.clone()))
            .collect(),
        site,
    };
    users.iter().for_each(|it| check_user(it, &rules));
}

/// Checks that a second migration of the same user changes nothing.
fn check_user(user: &User, rules: &PersonRules) {
    let (Ok(first), Ok(second)) = (rules.person(user), rules.person(user)) else {
        return;
    };
    let groups = rules.site.groups().len();
    assert!(first.groups.iter().all(|index| *index < groups));
    let line = second.into_line(rules, Some(&first.state()));
    assert!(line.password.is_none() && line.password_hash.is_none());
    assert!(line.credentials.is_none() && line.cleared.is_empty());
}

/// Initial inputs for the fuzzer: a realm for each part of an export, and a list of realms.
pub fn seeds() -> Vec<Vec<u8>> {
    let realms = [groups_and_roles(), clients(), providers(), credentials()];
    let list = Value::from(realms.to_vec());
    let all = realms.iter().chain([&list]);
    all.map(|it| it.to_string().into_bytes()).collect()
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
fn the_seeds_pass() {
    seeds().iter().for_each(|seed| check(seed));
}
