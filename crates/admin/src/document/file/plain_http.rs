//! Keeps the `http://` URLs of an export valid: the exporting cluster may have stored them without
//! `allows_plain_http`.

use quorid_api::{AccountName, Client, Read};
use quorid_directory::{
    ALLOWS_PLAIN_HTTP, REDIRECT_URI, SCIM_ADDRESS, SCIM_TOKEN_ADDRESS, WEBHOOK_ADDRESS,
    client::is_plain_http,
};

use super::{Document, ReceiverEntry};
use crate::{
    Result,
    apps::{stored, stored::to_service},
    model::{
        entry::{Entry, Values},
        names::Names,
        schema::supports,
    },
};

impl Document {
    /// Adds `allows_plain_http` to the entries of an earlier or foreign export that need it on this
    /// cluster. Leaves other files alone.
    pub async fn allow_plain_http(&mut self, client: &Client) -> Result {
        if !self.is_other_export {
            return Ok(());
        }
        let names = Names::read(client, Read::Linearizable).await?;
        let targets = &self.receiver;
        for Entry { value: app, .. } in &mut self.app {
            if needs_flag(&app.name, &app.redirect_uris, targets, &names, client).await? {
                app.options.set_default(ALLOWS_PLAIN_HTTP, &true);
            }
        }
        for Entry { value: service, .. } in &mut self.service {
            if needs_flag(&service.name, &[], targets, &names, client).await? {
                let name = names.by_number(ALLOWS_PLAIN_HTTP).to_owned();
                service.attributes.entry(name).or_insert(Values::Flag(true));
            }
        }
        Ok(())
    }
}

/// Whether a service would get a new `http://` URL that the servers reject, or already has the flag
/// from an earlier run.
async fn needs_flag(
    name: &str,
    redirect_uris: &[String],
    targets: &[Entry<ReceiverEntry>],
    names: &Names,
    client: &Client,
) -> Result<bool> {
    let mut urls: Vec<_> = redirect_uris
        .iter()
        .map(|uri| (REDIRECT_URI, uri))
        .collect();
    for Entry { value: target, .. } in targets {
        if target.app == name {
            urls.extend(target.scim.iter().map(|url| (SCIM_ADDRESS, url)));
            urls.extend(target.webhook.iter().map(|url| (WEBHOOK_ADDRESS, url)));
            let token_url = target.token_address.as_ref();
            urls.extend(token_url.map(|url| (SCIM_TOKEN_ADDRESS, url)));
        }
    }
    urls.retain(|(_, url)| is_plain_http(url));
    if urls.is_empty() {
        return Ok(false);
    }
    let selector = AccountName::Login(name.to_owned());
    let account = stored::get(&selector, Read::Linearizable, names, client).await?;
    let service = to_service(&account.unwrap_or_default());
    if service.is_set(ALLOWS_PLAIN_HTTP) {
        return Ok(true);
    }
    let is_stored = urls
        .iter()
        .all(|(attribute, url)| service.texts(*attribute).any(|old| old == url.as_str()));
    Ok(!is_stored && supports(client, ALLOWS_PLAIN_HTTP).await?)
}
