//! Instructions for an M2M app: how it gets scopes, and a command that requests a token.

use quorid_api::Account;
use quorid_directory::{admin_api, app::App};
use quorid_presets::Snippet;

use super::{SECRET_PLACEHOLDER, Setup};
use crate::apps::{
    attribute::WORKLOAD,
    groups::{AppGroups, Grants},
    stored::{to_service, values},
};

const ASSERTION: &str = " -d client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer \
                         -d \"client_assertion=$ASSERTION\"";

/// Returns a `curl` command for each API that the M2M app calls, and notes on how it gets access.
pub(super) fn snippet(setup: &Setup<'_>) -> Snippet {
    let machine = setup.app;
    let issuer = &setup.sso.issuer;
    let name = &machine.login_name;
    let mut notes: Vec<_> = setup
        .apis
        .iter()
        .flat_map(|api| membership_hints(name, api, setup.groups))
        .collect();
    if !notes.is_empty() {
        let intro = "An M2M app gets its scopes from its groups, just like a user.";
        notes.insert(0, intro.to_owned());
    }
    let mut curl = "curl".to_owned();
    if let Some(ca) = setup.private_ca() {
        curl += &format!(" --cacert {}", quoted(ca));
    }
    let mut form = "-d grant_type=client_credentials".to_owned();
    // A workload authenticates with a token from its identity provider. Any other app uses a client
    // secret, or a JWT that it signs with its own key.
    if !values(machine, WORKLOAD).is_empty() {
        notes.push(format!(
            "$ASSERTION is a JWT from the workload's identity provider. Its aud claim must contain \
             only {issuer}."
        ));
        form += &format!(" -d client_id={name}{ASSERTION}");
    } else if !App::parse(&to_service(machine)).has_key {
        curl += &format!(" -u {name}:{SECRET_PLACEHOLDER}");
    } else {
        notes.push(format!(
            "$ASSERTION is a JWT signed with the private key. Set iss and sub to {name}, aud to \
             {issuer}, jti to a unique value, and exp to less than an hour from now."
        ));
        form += ASSERTION;
    }
    let url = quoted(&setup.token_url());
    let commands = setup.resources().into_iter().map(|resource| {
        let resource = quoted(&format!("resource={resource}"));
        format!("{curl} {url} {form} --data-urlencode {resource}")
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
pub(super) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._/:=@".contains(c);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
