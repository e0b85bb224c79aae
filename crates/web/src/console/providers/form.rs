//! The form with the settings of a provider.

use quorid_directory::providers::Permission;
use quorid_service::providers::{Preset, Quirk, Settings, Status};

use super::Action;
use crate::{
    console::{authentication::confirmation, visit::Visit},
    html::{
        forms::ACTION,
        page::{BoundFields, FormInputType, HtmlFormField, PageForm},
    },
    url::Url,
};

pub(super) fn title(preset: Preset) -> &'static str {
    match preset {
        Preset::Oidc => "OpenID Connect",
        Preset::Entra => "Microsoft Entra ID",
        Preset::Google
        | Preset::Gitlab
        | Preset::Github
        | Preset::Adfs
        | Preset::Okta
        | Preset::Keycloak => preset.label(),
    }
}

/// A provider's settings as they are edited in its form.
pub(super) struct Draft {
    pub(super) settings: Settings,
    pub(super) permissions: Vec<Permission>,
    is_new: bool,
}

impl Draft {
    pub(super) fn new(preset: Preset) -> Self {
        let mut settings = Settings {
            preset,
            ..Settings::default()
        };
        if preset != Preset::Oidc {
            preset.as_str().clone_into(&mut settings.name);
        }
        settings.complete();
        Self {
            settings,
            permissions: Vec::new(),
            is_new: true,
        }
    }

    pub(super) fn from_status(status: &Status) -> Self {
        Self {
            settings: status.settings.clone(),
            permissions: status.permissions.clone(),
            is_new: false,
        }
    }

    /// Creates the form. If `is_sent`, also copies the submitted values into the draft.
    pub(super) fn form(&mut self, visit: &Visit, is_sent: bool) -> PageForm {
        let Self {
            settings,
            permissions,
            is_new,
        } = self;
        let preset = settings.preset;
        let (issuer, issuer_help) = match preset {
            _ if !*is_new => (
                "Issuer",
                "If you change the issuer, existing account links stop working.",
            ),
            Preset::Entra => (
                "Tenant",
                "The directory (tenant) ID, or the full issuer URL.",
            ),
            Preset::Oidc | Preset::Adfs | Preset::Okta | Preset::Keycloak => (
                "Issuer",
                "The part of the URL before /.well-known/openid-configuration.",
            ),
            Preset::Google | Preset::Gitlab | Preset::Github => {
                ("Issuer", "Change this only for a self-hosted server.")
            }
        };
        let claim_example = match preset {
            Preset::Google => "hd=example.org for a Google Workspace",
            Preset::Entra => "roles=staff for a role of the application",
            Preset::Github => "organisation=acme, in lower case",
            Preset::Gitlab => "groups=acme",
            Preset::Oidc | Preset::Adfs | Preset::Okta | Preset::Keycloak => {
                "email_domain=example.org"
            }
        };
        let secret_help = if *is_new {
            "It is stored encrypted, and never shown again."
        } else {
            "Leave this empty to keep the current one."
        };

        // Each call below adds a field and, if the form was sent, overwrites the value that it
        // borrows.
        let mut form = BoundFields::new(is_sent.then_some(&visit.form));
        if *is_new {
            form.text("name", "Name", &mut settings.name)
                .help("Used in commands and URLs, such as google.")
                .require();
        }
        form.text("label", "Name on the login page", &mut settings.label)
            .help("The button says “Continue with” followed by this name.");
        form.text("issuer", issuer, &mut settings.issuer)
            .help(issuer_help)
            .require();
        form.text("client_id", "Client ID", &mut settings.client_id)
            .help("Without a client ID, only workloads can use the provider.");
        form.add(HtmlFormField::password("secret", "Client secret", "off"))
            .help(secret_help);
        form.lines("admits", "Required claims", &mut settings.admits).legend("Users")
            .help(format!("One per line, such as {claim_example}. To log in, a user must match at least one listed value \
                for each claim."));
        form.flag("creates", "Create users at first login", &mut settings.creates)
            .help("Requires at least one claim above. If this is off, users link their accounts themselves. Accounts \
                are never linked by a matching email address.");
        for (permission, name, label, help) in PERMISSIONS {
            let mut is_granted = permissions.contains(&permission);
            form.flag(name, label, &mut is_granted).help(help);
            permissions.retain(|other| *other != permission);
            permissions.extend(is_granted.then_some(permission));
        }
        form.text("links_by", "Link by external ID", &mut settings.links_by)
            .help(
                "Links a login to the user whose external ID equals a claim. Enter the claim \
                and the SCIM client that created the users, such as oid=entra-scim.",
            );
        form.words("scopes", "Additional scopes", &mut settings.scopes)
            .legend("Advanced")
            .help("Separated by spaces, such as groups.");
        form.words(
            "trusted_amr",
            "Trusted MFA methods",
            &mut settings.trusted_amr,
        )
        .help("Values of the amr claim that count as MFA, such as mfa.");
        for quirk in Quirk::ALL {
            let mut has_quirk = settings.has(quirk);
            form.flag(quirk.as_str(), quirk.effect(), &mut has_quirk);
            settings.quirks.retain(|other| *other != quirk);
            settings.quirks.extend(has_quirk.then_some(quirk));
        }
        form.text("keys", "Public keys", &mut settings.keys)
            .input(FormInputType::Lines)
            .help(
                "The issuer's JSON Web Key Set. Use this for workload tokens if the servers \
                cannot reach the issuer.",
            );
        if let Some(field) = confirmation::field(visit) {
            form.add(field).legend("Confirmation");
        }
        // For Entra ID, the admin may enter a tenant ID instead of the issuer URL.
        if is_sent && preset == Preset::Entra && !settings.issuer.contains("://") {
            settings.issuer = Preset::tenant_issuer(&settings.issuer);
        }
        let (to, submit) = if *is_new {
            (Url::NewProvider, "Add the provider")
        } else {
            (Url::Provider(&settings.name), "Save")
        };
        PageForm::new(to, submit)
            .hidden(ACTION, Action::Save)
            .hidden("preset", preset.as_str())
            .fields(form.fields)
    }
}

/// The checkbox of each permission: its name, label and help.
const PERMISSIONS: [(Permission, &str, &str, &str); Permission::ALL.len()] = [
    (
        Permission::LocalLogins,
        "allows_local_logins",
        "Allow local logins",
        "This provider's users can add a password or a passkey, and can then log in even after the provider has \
         removed them.",
    ),
    (
        Permission::Names,
        "confirms_names",
        "Trust the usernames of new users",
        "Select this only if users cannot choose their usernames at the provider. Users with a confirmed username \
         can have SSH keys.",
    ),
    (
        Permission::Guests,
        "allows_guests",
        "Allow guests",
        "For Entra ID: also admit the tenant's guest users.",
    ),
];
