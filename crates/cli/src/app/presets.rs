//! Programs whose settings for single sign-on are known. `quorid app add` registers their redirect URIs and prints their
//! settings.
//!
//! In the texts, `{url}` is the app's address without a slash at its end, and `{issuer}`, `{client_id}` and
//! `{client_secret}` are what the app needs to know.

use super::record::{APP_NAME, ID_TOKEN_LIFETIME};

/// Known settings of a program that logs people in by OpenID Connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SsoAppPreset {
    /// Name of the preset on the command line.
    pub(crate) name: &'static str,
    /// Display name of the program, such as `Gitea`. Empty for a web server that only authenticates
    /// users for another program.
    pub(crate) title: &'static str,
    /// Redirect URIs of the program: addresses to which the browser returns after a login.
    pub(crate) redirect_uris: &'static [&'static str],
    /// Addresses to which the browser returns after a logout from the program.
    pub(crate) logout_uris: &'static [&'static str],
    /// Whether the program is a public OAuth client, which cannot store a client secret safely.
    pub(crate) is_public: bool,
    /// Lifetime of ID tokens, for a program whose sessions end when its ID token expires. Empty for the default.
    pub(crate) id_token_lifetime: &'static str,
    /// Heading that tells the operator where in the program to enter the single sign-on settings.
    pub(crate) place: &'static str,
    /// Template of the single sign-on settings, in the program's own configuration format.
    pub(crate) settings: &'static str,
}

/// Values of the fields that a preset leaves out.
const DEFAULTS: SsoAppPreset = SsoAppPreset {
    name: "",
    title: "",
    redirect_uris: &[],
    logout_uris: &[],
    is_public: false,
    id_token_lifetime: "",
    place: "",
    settings: "",
};

pub(crate) const PRESETS: &[SsoAppPreset] = &[
    SsoAppPreset {
        name: "apache",
        redirect_uris: &["{url}/login"],
        logout_uris: &["{url}/"],
        place: "In the configuration of the site, with a text of your own for the last line",
        settings: "\
OIDCProviderMetadataURL {issuer}/.well-known/openid-configuration
OIDCClientID {client_id}
OIDCClientSecret {client_secret}
OIDCRedirectURI {url}/login
OIDCScope \"openid profile email groups\"
OIDCRemoteUserClaim preferred_username
OIDCPKCEMethod S256
OIDCCryptoPassphrase A_LONG_RANDOM_TEXT",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "argocd",
        title: "Argo CD",
        redirect_uris: &["{url}/auth/callback"],
        place: "A command for the secret, and lines for the ConfigMap argocd-cm",
        settings: "\
kubectl -n argocd patch secret argocd-secret -p '{\"stringData\":{\"oidc.quorid.clientSecret\":\"{client_secret}\"}}'

url: {url}
oidc.config: |
  name: Quorid
  issuer: {issuer}
  clientID: {client_id}
  clientSecret: $oidc.quorid.clientSecret
  requestedScopes: [openid, profile, email, groups]",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "argocd-cli",
        title: "Argo CD on the command line",
        redirect_uris: &["http://localhost:8085/auth/callback"],
        is_public: true,
        place: "In the ConfigMap argocd-cm, below oidc.config",
        settings: "  cliClientID: {client_id}",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "caddy",
        redirect_uris: &["{url}/.quorid/callback"],
        place: "In the Caddyfile, which needs no client secret",
        settings: "\
{url} {
    forward_auth {issuer} {
        uri /forward-auth?app={client_id}
        copy_headers Remote-User Remote-Name Remote-Email Remote-Groups
    }
    reverse_proxy APPLICATION
}",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "gitea",
        title: "Gitea",
        redirect_uris: &["{url}/user/oauth2/quorid/callback"],
        place: "On Gitea's machine, as its user",
        settings: "\
gitea admin auth add-oauth --name quorid --provider openidConnect \\
  --key {client_id} --secret {client_secret} \\
  --auto-discover-url {issuer}/.well-known/openid-configuration \\
  --scopes openid --scopes profile --scopes email --scopes groups --group-claim-name groups",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "gitlab",
        title: "GitLab",
        redirect_uris: &["{url}/users/auth/openid_connect/callback"],
        place: "In /etc/gitlab/gitlab.rb, before `gitlab-ctl reconfigure`",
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
        place: "In Immich, under Administration, Settings, OAuth",
        settings: "\
Issuer URL:     {issuer}
Client ID:      {client_id}
Client secret:  {client_secret}
Scope:          openid email profile",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "kubelogin",
        title: "Kubernetes",
        redirect_uris: &["http://localhost:8000", "http://localhost:18000"],
        is_public: true,
        place: "For the API server, and then on each user's machine",
        settings: "\
kube-apiserver --oidc-issuer-url={issuer} --oidc-client-id={client_id} \\
  --oidc-username-claim=preferred_username --oidc-groups-claim=groups

kubectl config set-credentials quorid --exec-api-version=client.authentication.k8s.io/v1 \\
  --exec-interactive-mode=Never --exec-command=kubectl --exec-arg=oidc-login --exec-arg=get-token \\
  --exec-arg=--oidc-issuer-url={issuer} --exec-arg=--oidc-client-id={client_id} \\
  --exec-arg=--oidc-extra-scope=profile --exec-arg=--oidc-extra-scope=groups",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "minio",
        title: "MinIO",
        redirect_uris: &["{url}/oauth_callback"],
        id_token_lifetime: "8h",
        place: "In MinIO's environment; people get the policies that are named like their groups",
        settings: "\
MINIO_BROWSER_REDIRECT_URL={url}
MINIO_IDENTITY_OPENID_CONFIG_URL={issuer}/.well-known/openid-configuration
MINIO_IDENTITY_OPENID_CLIENT_ID={client_id}
MINIO_IDENTITY_OPENID_CLIENT_SECRET={client_secret}
MINIO_IDENTITY_OPENID_SCOPES=openid,profile,email,groups
MINIO_IDENTITY_OPENID_CLAIM_NAME=groups
MINIO_IDENTITY_OPENID_DISPLAY_NAME=Quorid",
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
        place: "On Nextcloud's machine, as its user, in Nextcloud's directory",
        settings: "\
php occ app:install user_oidc
php occ user_oidc:provider quorid --clientid={client_id} --clientsecret={client_secret} \\
  --discoveryuri={issuer}/.well-known/openid-configuration --scope=\"openid profile email groups\" \\
  --unique-uid=0 --mapping-uid=preferred_username --mapping-groups=groups --group-provisioning=1",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "nginx",
        redirect_uris: &["{url}/.quorid/callback"],
        place: "In the server block of nginx, which needs no client secret",
        settings: "\
location / {
    auth_request /.quorid/check;
    auth_request_set $login $upstream_http_location;
    auth_request_set $login_cookie $upstream_http_set_cookie;
    auth_request_set $user $upstream_http_remote_user;
    error_page 401 = @login;
    proxy_set_header Remote-User $user;
    proxy_pass http://APPLICATION;
}
location @login {
    add_header Set-Cookie $login_cookie;
    return 302 $login;
}
location /.quorid/ {
    rewrite ^ /forward-auth?app={client_id}? break;
    proxy_pass {issuer};
    proxy_redirect off;
    proxy_pass_request_body off;
    proxy_set_header Content-Length \"\";
    proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
    proxy_ssl_server_name on;
}",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "oauth2-proxy",
        title: "oauth2-proxy",
        redirect_uris: &["{url}/oauth2/callback"],
        place: "Flags of oauth2-proxy, besides --upstream and the address that it listens at",
        settings: "\
oauth2-proxy --provider=oidc --oidc-issuer-url={issuer} \\
  --client-id={client_id} --client-secret={client_secret} \\
  --redirect-url={url}/oauth2/callback --scope=\"openid profile email groups\" \\
  --code-challenge-method=S256 --email-domain=\"*\" \\
  --cookie-secret=\"$(openssl rand -base64 32 | tr -- '+/' '-_')\"",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "proxmox",
        title: "Proxmox VE",
        redirect_uris: &["{url}"],
        place: "On a Proxmox node, as root; people log in at the addresses above only",
        settings: "\
pveum realm add quorid --type openid --issuer-url {issuer} \\
  --client-id {client_id} --client-key {client_secret} \\
  --username-claim username --autocreate 1 --scopes \"email profile\"",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "traefik",
        redirect_uris: &["{url}/.quorid/callback"],
        place: "In Traefik's dynamic configuration, as a middleware of the router; it needs no client secret",
        settings: "\
http:
  middlewares:
    quorid:
      forwardAuth:
        address: {issuer}/forward-auth?app={client_id}
        authResponseHeaders: [Remote-User, Remote-Name, Remote-Email, Remote-Groups]",
        ..DEFAULTS
    },
    SsoAppPreset {
        name: "vault",
        title: "Vault",
        redirect_uris: &[
            "{url}/ui/vault/auth/oidc/oidc/callback",
            "http://localhost:8250/oidc/callback",
        ],
        place: "With a token that may configure Vault",
        settings: "\
vault auth enable oidc
vault write auth/oidc/config oidc_discovery_url={issuer} \\
  oidc_client_id={client_id} oidc_client_secret={client_secret} default_role=default
vault write auth/oidc/role/default user_claim=sub groups_claim=groups \\
  oidc_scopes=profile,email,groups token_policies=default \\
  allowed_redirect_uris={url}/ui/vault/auth/oidc/oidc/callback \\
  allowed_redirect_uris=http://localhost:8250/oidc/callback",
        ..DEFAULTS
    },
];

impl SsoAppPreset {
    /// Finds the preset with this name.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        PRESETS.iter().find(|preset| preset.name == name)
    }

    /// Attributes with the values that an app gets if it has none, and none is requested.
    pub(crate) fn defaults(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let all = [
            (APP_NAME, self.title),
            (ID_TOKEN_LIFETIME, self.id_token_lifetime),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty())
    }

    /// Whether the preset's redirect URIs contain the placeholder `{url}` for the app's address.
    pub(crate) fn needs_url(&self) -> bool {
        self.redirect_uris.iter().any(|uri| uri.contains("{url}"))
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::AttributeSyntax;

    use super::*;

    const PAGE: &str = include_str!("../../../../docs/reference/sso.md");

    #[test]
    fn addresses_are_valid_and_the_reference_lists_each_preset() {
        for preset in PRESETS {
            for uri in preset.redirect_uris.iter().chain(preset.logout_uris) {
                let uri = uri.replace("{url}", "https://app.example.org");
                let parsed = AttributeSyntax::RedirectUri.parse(&uri);
                assert!(parsed.is_ok(), "{}: {uri}", preset.name);
            }
            let row = format!("\n| `{}` | ", preset.name);
            assert!(
                PAGE.contains(&row),
                "{} is not in docs/reference/sso.md",
                preset.name
            );
        }
        assert!(PRESETS.is_sorted_by_key(|preset| preset.name));
    }

    #[test]
    fn settings_name_the_app_and_need_no_secret_if_it_has_none() {
        for preset in PRESETS {
            assert!(preset.settings.contains("{client_id}"), "{}", preset.name);
            let needs_secret = preset.settings.contains("{client_secret}");
            assert!(!needs_secret || !preset.is_public, "{}", preset.name);
        }
    }
}
