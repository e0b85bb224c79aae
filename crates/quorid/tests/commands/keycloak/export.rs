//! A realm and its users, in the forms of Keycloak's exports. Python's `hashlib` has computed the
//! hashes.

use serde_json::{Value, json};

/// The id of the user ana.
pub(super) const ANA: &str = "6f1d2c3b-4a59-4e68-9b77-000000000001";
pub(super) const CLIENT_SECRET: &str = "Vq3hT8xLw2ZpR6mKc9JdB4nYs7FgA1uE";
/// Keycloak takes the bytes of this text as the seed of an authenticator app.
pub(super) const SEED: &str = "k7Qw2LxP9aRt5ZbN3mVc";

const SALT: &str = "MDEyMzQ1Njc4OWFiY2RlZg==";
const SHA1: &str =
    "rDjxw4qmzpl4HTyqLNYNsdE5Zi5hOVtuAtSpIuv9sre4VuMqmB4GODFe6Wixy274SVuULGbsfRdOmmfrHd+XnQ==";
const SHA256: &str =
    "BVALGMmC/K/8ELErc5VgJxyPFApArIZRCQsqjEgZWJ6MwvrqvCpwLuP/5ugtnLwaptyhKgF8nj7WtD3ieyZB6Q==";
const SHA512: &str =
    "7F/Y1rnWXXurLCfFvAmyjyXtbABhgzBTBNcm//wlnvGBOz7OExlgRFs5qwaY5PzB3/WjR7P4yv/ACDQZpDXIfQ==";
/// The program `argon2` has computed it, with Keycloak's default parameters.
const ARGON2: &str = "J8lM7XPRk6qo4qF4KjLF4u9eqZE6K0bNXnBihF5axU8=";

pub(super) fn realm() -> Value {
    json!({
        "realm": "office",
        "accessTokenLifespan": 300,
        "webAuthnPolicyRpId": "",
        "groups": [{"name": "staff", "path": "/staff", "subGroups": [
            {"name": "writers", "path": "/staff/writers", "realmRoles": ["author"]},
        ]}],
        "roles": {
            "realm": [{"name": "author"}, {"name": "offline_access"}],
            "client": {"Team-Wiki": [{"name": "admin"}]},
        },
        "clients": [
            {"clientId": "Team-Wiki", "secret": CLIENT_SECRET, "redirectUris": [quorid_test_support::app::CALLBACK]},
            {"clientId": "other", "secret": CLIENT_SECRET.to_lowercase(), "redirectUris": ["https://other.example.org/in"]},
            {"clientId": "admin-cli", "publicClient": true},
        ],
    })
}

/// A credential as Keycloak 8 and later write it.
pub(super) fn credential(kind: &str, secret: &Value, data: &Value) -> Value {
    json!({"type": kind, "createdDate": 1, "secretData": secret.to_string(), "credentialData": data.to_string()})
}

/// The usual password of the tests, in each form that Keycloak has had.
pub(super) fn passwords() -> [Value; 4] {
    let hashed =
        |hash: &str, data| credential("password", &json!({"value": hash, "salt": SALT}), &data);
    let argon2 = json!({"hashLength": ["32"], "memory": ["7168"], "type": ["id"], "version": ["1.3"], "parallelism": ["1"]});
    [
        hashed(
            SHA256,
            json!({"hashIterations": 1000, "algorithm": "pbkdf2-sha256"}),
        ),
        hashed(
            SHA512,
            json!({"hashIterations": 1000, "algorithm": "pbkdf2-sha512"}),
        ),
        hashed(
            ARGON2,
            json!({"hashIterations": 5, "algorithm": "argon2", "additionalParameters": argon2}),
        ),
        json!({"type": "password", "hashedSaltedValue": SHA1, "salt": SALT, "hashIterations": 1000, "algorithm": "pbkdf2"}),
    ]
}

pub(super) fn user(name: &str, number: u32) -> Value {
    json!({
        "id": format!("6f1d2c3b-4a59-4e68-9b77-{number:012}"),
        "username": name,
        "enabled": true,
        "email": format!("{name}@example.org"),
        "emailVerified": true,
        "credentials": [passwords()[0]],
        "realmRoles": ["default-roles-office", "offline_access"],
    })
}

/// ana has an authenticator app, groups and roles; ben has only a password; cleo is disabled.
pub(super) fn users() -> Vec<Value> {
    let [mut ana, ben, mut cleo] = [user("ana", 1), user("ben", 2), user("cleo", 3)];
    let app = json!({"subType": "totp", "digits": 6, "period": 30, "algorithm": "HmacSHA1"});
    ana["credentials"] = json!([
        passwords()[0],
        credential("otp", &json!({"value": SEED}), &app)
    ]);
    ana["firstName"] = json!("Ana");
    ana["lastName"] = json!("Gonçalves");
    ana["groups"] = json!(["/staff/writers"]);
    ana["clientRoles"] = json!({"Team-Wiki": ["admin"]});
    cleo["enabled"] = json!(false);
    vec![ana, ben, cleo]
}
