//! Instructions for an M2M app: how it gets scopes, and a command that requests a token.

use quorid_admin::apps::{
    attribute::{API_ADDRESS, WORKLOAD},
    groups::{AppGroups, Grants},
    stored::{to_service, values},
};
use quorid_api::Account;
use quorid_directory::{admin_api, app::App};
use quorid_presets::{HIDDEN_SECRET, Snippet};

use super::snippet::Issuer;
use crate::shared::{record::if_empty, terminal::escape};

const ASSERTION: &str = " -d client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer \
                         -d \"client_assertion=$ASSERTION\"";

/// Returns a `curl` command for each API that the M2M app calls, and notes on how it gets access.
/// `secret` is empty unless it was just generated.
pub(crate) fn snippet(
    machine: &Account,
    apis: &[Account],
    access: &AppGroups,
    issuer: &Issuer,
    secret: &str,
) -> Snippet {
    let name = &machine.login_name;
    let mut notes: Vec<_> = apis
        .iter()
        .flat_map(|api| membership_hints(name, api, access))
        .collect();
    if !notes.is_empty() {
        let intro = "An M2M app gets its scopes from its groups, just like a user.";
        notes.insert(0, intro.to_owned());
    }
    let mut curl = "curl".to_owned();
    if let Some(ca) = &issuer.private_ca {
        curl += &format!(" --cacert {}", quoted(ca));
    }
    let mut form = "-d grant_type=client_credentials".to_owned();
    // A workload authenticates with a token from its identity provider. Any other app uses a client
    // secret, or a JWT that it signs with its own key.
    if !values(machine, WORKLOAD).is_empty() {
        notes.push(format!(
            "$ASSERTION is a JWT from the workload's identity provider. Its aud claim must contain \
             only {}.",
            issuer.url
        ));
        form += &format!(" -d client_id={name}{ASSERTION}");
    } else if !App::parse(&to_service(machine)).has_key {
        curl += &format!(" -u {name}:{}", if_empty(secret, HIDDEN_SECRET));
    } else {
        notes.push(format!(
            "$ASSERTION is a JWT signed with the private key. Set iss and sub to {name}, aud to \
             {}, jti to a unique value, and exp to less than an hour from now.",
            issuer.url
        ));
        form += ASSERTION;
    }
    let addresses = apis.iter().flat_map(|api| values(api, API_ADDRESS));
    let commands = addresses.map(|address| {
        let address = admin_api::audience(&issuer.url, address);
        let resource = quoted(&format!("resource={address}"));
        let url = quoted(&issuer.token_url());
        escape(&format!("{curl} {url} {form} --data-urlencode {resource}")).into_owned()
    });
    Snippet {
        settings: commands.collect::<Vec<_>>().join("\n"),
        notes,
        place: "To get a token",
    }
}

/// Returns the commands that give the M2M app access to an API and to each of its scopes.
fn membership_hints(machine: &str, api: &Account, access: &AppGroups) -> Vec<String> {
    let join = |group: &str| format!("quorid group add {} {machine}", quoted(group));
    let name = &api.login_name;
    if name == admin_api::NAME {
        let command = join("GROUP");
        return vec![format!(
            "For a role in Quorid, with a group that has it: {command}"
        )];
    }
    let api_access = access.groups_of(&api.id).next();
    let api_access =
        api_access.map(|group| format!("To get any token for {name}: {}", join(&group.group_name)));
    let scopes = Grants::read(api, access)
        .api_scopes
        .into_iter()
        .map(|scope| {
            let command = if let Some(group) = scope.groups.first() {
                join(group)
            } else {
                let option = quoted(&format!("{}=GROUP", scope.name));
                let add = format!("quorid app modify {} --scope {option}", quoted(name));
                format!("{add} && {}", join("GROUP"))
            };
            format!("For {} of {name}: {command}", scope.name)
        });
    api_access.into_iter().chain(scopes).collect()
}

/// Quotes a word for a POSIX shell, if it needs that.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._/:=@".contains(c);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
