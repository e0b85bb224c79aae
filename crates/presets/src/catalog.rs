//! The app catalog: applications with known single sign-on settings. A new app gets a preset's
//! redirect URIs, and the admin gets the settings to paste.
//!
//! In the texts, `{url}` is the app's URL without a trailing slash, and `{issuer}`, `{client_id}`
//! and `{client_secret}` are what the app needs to know. `{origin}` and `{path}` are the two parts
//! of `{url}`, and `{authorities}` is the CA file that verifies the issuer's certificate.
//! docs/decisions/forward-auth.md explains the lines for reverse proxies.

use crate::{is_plain_name, split_path};

/// Known settings of an application that logs users in by OpenID Connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SsoAppPreset {
    /// Name of the preset on the command line.
    pub name: &'static str,
    /// Display name of the application, such as `Gitea`. Empty for a web server that only
    /// authenticates users for another application.
    pub title: &'static str,
    /// Name of such a web server. Empty for other applications.
    pub web_server: &'static str,
    /// URLs to which the browser returns after a login.
    pub redirect_uris: &'static [&'static str],
    /// URLs to which the browser returns after a logout.
    pub logout_uris: &'static [&'static str],
    /// The application's back-channel logout URL. Empty if it has none.
    pub backchannel_logout: &'static str,
    /// Whether the application is a public OAuth client, which cannot store a client secret safely.
    pub is_public: bool,
    /// Lifetime of ID tokens, for an application whose sessions end when its ID token expires.
    /// Empty for the default.
    pub id_token_lifetime: &'static str,
    /// Heading that tells the admin where in the application to enter the single sign-on settings.
    pub place: &'static str,
    /// Template of the single sign-on settings, in the application's own configuration format.
    pub settings: &'static str,
    /// How long a disabled user keeps access. Completes the sentence "A disabled user".
    pub disabled: &'static str,
    /// Settings with which an existing installation may identify users by username, unlike
    /// `settings`. Such an installation must keep them.
    pub by_name: &'static str,
    /// Additional advice for the admin.
    pub note: &'static str,
}

const PROXY_CALLBACK: &[&str] = &["{url}/.quorid/callback"];

const IMMEDIATELY: &str = "is denied at the next request; open WebSockets stay open";
const AT_ID_TOKEN_EXPIRY: &str =
    "stays logged in until the ID token expires (up to {id_token_lifetime})";
const UNTIL_BLOCKED: &str = "cannot log in again, but keeps their sessions, tokens and keys until \
    you disable the user in the app too";
const VIA_BACKCHANNEL_LOGOUT: &str = "is logged out within seconds via back-channel logout, but keeps app \
    passwords and API keys until disabled in the app too";

/// Values of the fields that a preset leaves out.
const DEFAULTS: SsoAppPreset = SsoAppPreset {
    name: "",
    title: "",
    web_server: "",
    redirect_uris: &[],
    logout_uris: &[],
    is_public: false,
    id_token_lifetime: "",
    place: "",
    settings: "",
    backchannel_logout: "",
    disabled: "",
    by_name: "",
    note: "",
};

/// All presets, sorted by name.
pub const PRESETS: &[SsoAppPreset] = &[
    SsoAppPreset {
        name: "apache",
        web_server: "Apache",
        redirect_uris: &["{url}/login"],
        logout_uris: &["{url}/"],
        place: "In the site's configuration",
        settings: "\
OIDCProviderMetadataURL {issuer}/.well-known/openid-configuration
OIDCClientID {client_id}
OIDCClientSecret {client_secret}
OIDCRedirectURI {url}/login
OIDCScope \"openid profile email groups\"
OIDCRemoteUserClaim sub
OIDCPKCEMethod S256
OIDCSessionMaxDuration 28800
OIDCCryptoPassphrase \"exec:/usr/bin/openssl rand -hex 32\"
<Location {path}/>
    AuthType openid-connect
    AuthMerging And
    Require valid-user
</Location>",
        backchannel_logout: "{url}/login?logout=backchannel",
        disabled: "is logged out within seconds via back-channel logout, or otherwise within 8h",
        by_name: "`OIDCRemoteUserClaim preferred_username`",
        note: "The site's own `Require` lines still apply. To keep sessions across a reload or share them between \
            Apache servers, set a fixed OIDCCryptoPassphrase.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "argocd",
        title: "Argo CD",
        redirect_uris: &["{url}/auth/callback"],
        place: "Run the command to store the secret, then add the rest to the argocd-cm ConfigMap",
        settings: "\
kubectl -n argocd patch secret argocd-secret -p '{\"stringData\":{\"oidc.quorid.clientSecret\":\"{client_secret}\"}}'

url: {url}
oidc.config: |
  name: Quorid
  issuer: {issuer}
  clientID: {client_id}
  clientSecret: $oidc.quorid.clientSecret
  requestedScopes: [openid, profile, email, groups]",
        disabled: AT_ID_TOKEN_EXPIRY,
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "argocd-cli",
        title: "Argo CD CLI",
        redirect_uris: &["http://localhost:8085/auth/callback"],
        is_public: true,
        place: "In the argocd-cm ConfigMap, under oidc.config",
        settings: "  cliClientID: {client_id}",
        disabled: AT_ID_TOKEN_EXPIRY,
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "caddy",
        web_server: "Caddy",
        redirect_uris: PROXY_CALLBACK,
        place: "In the Caddyfile (no client secret needed)",
        settings: include_str!("catalog/Caddyfile"),
        disabled: IMMEDIATELY,
        note: "Put your own `handle` blocks below these lines.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "gitea",
        title: "Gitea",
        redirect_uris: &["{url}/user/oauth2/quorid/callback"],
        place: "Run this on the Gitea host, as the user that runs Gitea",
        settings: "\
gitea admin auth add-oauth --name quorid --provider openidConnect \\
  --key {client_id} --secret {client_secret} \\
  --auto-discover-url {issuer}/.well-known/openid-configuration \\
  --scopes openid --scopes profile --scopes email --scopes groups --group-claim-name groups",
        disabled: UNTIL_BLOCKED,
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "gitlab",
        title: "GitLab",
        redirect_uris: &["{url}/users/auth/openid_connect/callback"],
        place: "Add this to /etc/gitlab/gitlab.rb, then run `gitlab-ctl reconfigure`",
        settings: "\
gitlab_rails['omniauth_allow_single_sign_on'] = ['openid_connect']
gitlab_rails['omniauth_block_auto_created_users'] = false
gitlab_rails['omniauth_providers'] = [{
  name: 'openid_connect',
  label: 'Quorid',
  args: {
    name: 'openid_connect',
    scope: ['openid', 'profile', 'email'],
    response_type: 'code',
    issuer: '{issuer}',
    discovery: true,
    client_auth_method: 'basic',
    uid_field: 'sub',
    pkce: true,
    client_options: {
      identifier: '{client_id}',
      secret: '{client_secret}',
      redirect_uri: '{url}/users/auth/openid_connect/callback'
    }
  }
}]",
        disabled: UNTIL_BLOCKED,
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "grafana",
        title: "Grafana",
        redirect_uris: &["{url}/login/generic_oauth"],
        logout_uris: &["{url}/login"],
        place: "In grafana.ini",
        settings: "\
[server]
root_url = {url}/

[auth.generic_oauth]
enabled = true
name = Quorid
client_id = {client_id}
client_secret = {client_secret}
scopes = openid profile email groups
auth_url = {issuer}/oauth2/authorize
token_url = {issuer}/oauth2/token
api_url = {issuer}/oauth2/userinfo
signout_redirect_url = {issuer}/oauth2/logout?client_id={client_id}&post_logout_redirect_uri={url}/login
login_attribute_path = preferred_username
name_attribute_path = name
groups_attribute_path = groups
use_pkce = true
use_refresh_token = true",
        disabled: "stays logged in until the access token expires (up to 10m)",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "immich",
        title: "Immich",
        redirect_uris: &[
            "{url}/auth/login",
            "{url}/user-settings",
            "app.immich:///oauth-callback",
        ],
        place: "In Immich, under Administration > Settings > OAuth",
        settings: "\
Issuer URL:     {issuer}
Client ID:      {client_id}
Client secret:  {client_secret}
Scope:          openid email profile",
        backchannel_logout: "{url}/api/oauth/backchannel-logout",
        disabled: VIA_BACKCHANNEL_LOGOUT,
        note: "If your Immich version has no back-channel logout, sessions stay active too. Log in \
            as the Immich admin first: Immich links an existing account to the first user who logs \
            in with its email address.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "kubelogin",
        title: "Kubernetes",
        redirect_uris: &["http://localhost:8000", "http://localhost:18000"],
        is_public: true,
        place: "Add the flags to the API server, then run kubectl on each user's computer",
        settings: "\
kube-apiserver --oidc-issuer-url={issuer} --oidc-client-id={client_id} \\
  --oidc-username-claim=sub --oidc-groups-claim=groups --oidc-groups-prefix=quorid:

kubectl config set-credentials quorid --exec-api-version=client.authentication.k8s.io/v1 \\
  --exec-interactive-mode=Never --exec-command=kubectl --exec-arg=oidc-login --exec-arg=get-token \\
  --exec-arg=--oidc-issuer-url={issuer} --exec-arg=--oidc-client-id={client_id} \\
  --exec-arg=--oidc-extra-scope=profile --exec-arg=--oidc-extra-scope=groups",
        disabled: AT_ID_TOKEN_EXPIRY,
        by_name: "`--oidc-username-claim=preferred_username`",
        note: "In role bindings, group names have the prefix `quorid:`. Add the prefixed names to \
            existing bindings first.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "minio",
        title: "MinIO",
        redirect_uris: &["{url}/oauth_callback"],
        id_token_lifetime: "8h",
        place: "In MinIO's environment (users get the policies named after their groups)",
        settings: "\
MINIO_BROWSER_REDIRECT_URL={url}
MINIO_IDENTITY_OPENID_CONFIG_URL={issuer}/.well-known/openid-configuration
MINIO_IDENTITY_OPENID_CLIENT_ID={client_id}
MINIO_IDENTITY_OPENID_CLIENT_SECRET={client_secret}
MINIO_IDENTITY_OPENID_SCOPES=openid,profile,email,groups
MINIO_IDENTITY_OPENID_CLAIM_NAME=groups
MINIO_IDENTITY_OPENID_DISPLAY_NAME=Quorid
MINIO_STS_DURATION=8h",
        disabled: "stays logged in for up to 8h after the ID token ({id_token_lifetime}) expires, and keeps access keys until you delete them in MinIO",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "nextcloud",
        title: "Nextcloud",
        redirect_uris: &[
            "{url}/apps/user_oidc/code",
            "{url}/index.php/apps/user_oidc/code",
        ],
        logout_uris: &["{url}/"],
        place: "Run this in the Nextcloud directory, as the user that runs Nextcloud",
        settings: "\
php occ app:install user_oidc
php occ user_oidc:provider quorid --clientid={client_id} --clientsecret={client_secret} \\
  --discoveryuri={issuer}/.well-known/openid-configuration --scope=\"openid profile email groups\" \\
  --unique-uid=1 --mapping-uid=sub --mapping-groups=groups --group-provisioning=1",
        backchannel_logout: "{url}/index.php/apps/user_oidc/backchannel-logout/quorid",
        disabled: VIA_BACKCHANNEL_LOGOUT,
        by_name: "`--unique-uid=0 --mapping-uid=preferred_username`",
        note: "Keep a local admin: each login replaces the user's groups in Nextcloud.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "nginx",
        web_server: "nginx",
        redirect_uris: PROXY_CALLBACK,
        place: "In the nginx server block (no client secret needed)",
        settings: include_str!("catalog/nginx.conf"),
        disabled: IMMEDIATELY,
        note: "On the nginx host, proxy_ssl_trusted_certificate must include the CA certificate \
            for {issuer}.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "oauth2-proxy",
        title: "oauth2-proxy",
        redirect_uris: &["{url}/oauth2/callback"],
        // After a refresh that failed, oauth2-proxy keeps a session as long as its ID token is
        // valid.
        id_token_lifetime: "1m",
        place: "Flags for oauth2-proxy, in addition to --upstream and its listen address",
        settings: "\
oauth2-proxy --provider=oidc --oidc-issuer-url={issuer} \\
  --client-id={client_id} --client-secret={client_secret} \\
  --redirect-url={url}/oauth2/callback --scope=\"openid profile email groups\" \\
  --code-challenge-method=S256 --email-domain=\"*\" --cookie-refresh=30s --cookie-csrf-per-request=true \\
  --cookie-secret=\"$(openssl rand -base64 32 | tr -- '+/' '-_')\"",
        disabled: "stays logged in until the ID token ({id_token_lifetime}) or the access token (10m) expires, whichever is first",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "proxmox",
        title: "Proxmox VE",
        redirect_uris: &["{url}"],
        place: "Run this as root on a Proxmox node (logins work only at the URLs above)",
        settings: "\
pveum realm add quorid --type openid --issuer-url {issuer} \\
  --client-id {client_id} --client-key {client_secret} \\
  --username-claim subject --autocreate 1 --scopes \"email profile\"",
        disabled: UNTIL_BLOCKED,
        by_name: "`--username-claim username`",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "traefik",
        web_server: "Traefik",
        redirect_uris: PROXY_CALLBACK,
        place: "In Traefik's dynamic configuration, as a router middleware (no client secret needed)",
        settings: include_str!("catalog/traefik.yaml"),
        disabled: IMMEDIATELY,
        note: "Add `middlewares: [quorid-{client_id}]` to the router. If {issuer} is behind \
            another Traefik, add this proxy's IP address to forwardedHeaders.trustedIPs there.",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "vault",
        title: "Vault",
        redirect_uris: &[
            "{url}/ui/vault/auth/oidc/oidc/callback",
            "http://localhost:8250/oidc/callback",
        ],
        place: "Run this with a token that can configure Vault",
        settings: "\
vault auth enable oidc
vault write auth/oidc/config oidc_discovery_url={issuer} \\
  oidc_client_id={client_id} oidc_client_secret={client_secret} default_role=default
vault write auth/oidc/role/default user_claim=sub groups_claim=groups \\
  oidc_scopes=profile,email,groups token_policies=default token_max_ttl=8h \\
  allowed_redirect_uris={url}/ui/vault/auth/oidc/oidc/callback \\
  allowed_redirect_uris=http://localhost:8250/oidc/callback",
        disabled: "stays logged in until the Vault token expires (up to 8h)",
        ..DEFAULTS
    },
];

impl SsoAppPreset {
    /// Finds the preset with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        PRESETS.iter().find(|preset| preset.name == name)
    }

    /// Returns the presets that fit the app `name`: those whose redirect URIs it has all
    /// registered. With `wanted`, only that preset is considered. Otherwise a fitting preset with
    /// the app's name is returned alone.
    #[must_use]
    pub fn matching(
        name: &str,
        url: &str,
        redirect_uris: &[String],
        wanted: Option<&str>,
    ) -> Vec<&'static Self> {
        let is_registered = |uri: &&str| redirect_uris.contains(&uri.replace("{url}", url));
        // An app can have a name with characters that are special in commands or configuration
        // files. No preset fits it, because the name would be pasted into these.
        let is_match =
            |preset: &&Self| is_plain_name(name) && preset.redirect_uris.iter().all(is_registered);
        match (Self::named(wanted.unwrap_or(name)).filter(is_match), wanted) {
            (Some(preset), _) => vec![preset],
            (None, None) => PRESETS.iter().filter(is_match).collect(),
            (None, Some(_)) => Vec::new(),
        }
    }

    /// Normalizes an app's URL to what the application will send. Browsers send the host to a proxy
    /// in lower case; other applications send their redirect URI as it was typed.
    #[must_use]
    pub fn normalize_url(&self, url: &str) -> String {
        let (origin, path) = split_path(url);
        if self.is_proxy() {
            origin.to_ascii_lowercase() + path
        } else {
            url.to_owned()
        }
    }

    /// Name of the application, for a list of presets.
    #[must_use]
    pub fn program(&self) -> &'static str {
        match self.title {
            "" => self.web_server,
            title => title,
        }
    }

    /// The attributes that a new app gets unless other values are requested: the default name of
    /// each, and the template of its value.
    pub fn defaults(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let all = [
            ("app_name", self.title),
            ("id_token_lifetime", self.id_token_lifetime),
            ("logout_notice_address", self.backchannel_logout),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty())
    }

    /// Whether the application is a reverse proxy that uses forward authentication.
    #[must_use]
    pub fn is_proxy(&self) -> bool {
        self.redirect_uris == PROXY_CALLBACK
    }

    /// Whether the preset's redirect URIs contain the placeholder `{url}` for the app's URL.
    #[must_use]
    pub fn needs_url(&self) -> bool {
        self.redirect_uris.iter().any(|uri| uri.contains("{url}"))
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::AttributeSyntax;

    use super::*;

    #[test]
    fn addresses_are_valid_and_presets_are_sorted() {
        for preset in PRESETS {
            for uri in preset.redirect_uris.iter().chain(preset.logout_uris) {
                let uri = uri.replace("{url}", "https://app.example.org");
                let parsed = AttributeSyntax::RedirectUri.parse(&uri);
                assert!(parsed.is_ok(), "{}: {uri}", preset.name);
            }
        }
        assert!(PRESETS.is_sorted_by_key(|preset| preset.name));
    }

    #[test]
    fn settings_name_the_app_and_need_no_secret_if_it_has_none() {
        for preset in PRESETS {
            assert!(preset.settings.contains("{client_id}"), "{}", preset.name);
            assert!(!preset.disabled.is_empty(), "{}", preset.name);
            assert!(!preset.program().is_empty(), "{}", preset.name);
            let needs_secret = preset.settings.contains("{client_secret}");
            assert!(!needs_secret || !preset.is_public, "{}", preset.name);
        }
    }
}
