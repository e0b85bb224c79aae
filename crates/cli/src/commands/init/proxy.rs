//! Configurations of reverse proxies in front of a new server.

use quorid_oidc::OidcIssuerUrl;
use serde::Serialize;

use crate::shared::terminal::STRONG;

/// Lines with which each proxy serves the domain.
#[derive(Debug, Serialize)]
pub(super) struct ProxyLines {
    caddy: String,
    nginx: String,
}

impl ProxyLines {
    /// `upstream` is the address of the server's port for reverse proxies.
    pub(super) fn new(url: &OidcIssuerUrl, upstream: &str) -> Self {
        let site = url.authority();
        let host = url.host();
        let port = url.port();
        let caddy = format!(
            "\
{site} {{
    reverse_proxy {upstream} {{
        header_up -Forwarded
    }}
}}"
        );
        let nginx = format!(
            "\
server {{
    listen {port} ssl;
    server_name {host};
    ssl_certificate /etc/letsencrypt/live/{host}/fullchain.pem;
    ssl_certificate_key /etc/letsencrypt/live/{host}/privkey.pem;
    large_client_header_buffers 4 32k;
    client_max_body_size 2m;
    location / {{
        proxy_pass http://{upstream};
        proxy_set_header Host $http_host;
        proxy_set_header Forwarded \"\";
        proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header X-Forwarded-Proto $scheme;
        proxy_buffer_size 64k;
        proxy_buffers 4 64k;
    }}
}}"
        );
        Self { caddy, nginx }
    }

    pub(super) fn to_text(&self) -> String {
        let Self { caddy, nginx } = self;
        format!(
            "{STRONG}For Caddy, in /etc/caddy/Caddyfile:{STRONG:#}\n\n{caddy}\n\n\
             {STRONG}Or for nginx, in /etc/nginx/conf.d/quorid.conf, with the paths of your certificate:{STRONG:#}\n\n{nginx}\n"
        )
    }
}
