//! The entity id, the `NameID` and the logout endpoint of a client that uses SAML.

use quorid_directory::{SAML_ENTITY, SAML_LOGOUT_POST, SAML_LOGOUT_URL, SAML_STRICT, SUBJECT};

use crate::keycloak::{
    Record,
    realm::{Client, or_fallback},
};

pub(super) fn translate(source: &Client, record: &mut Record) {
    record.put(SAML_ENTITY, &source.client_id);
    record.advise(
        "uses SAML, and needs Quorid's metadata instead of Keycloak's",
        "app show",
        "",
    );
    // Keycloak returns the `NameID` format that the client requests. Quorid must reject such a
    // request rather than return a different identifier.
    record.put_flag(SAML_STRICT, !source.has("saml_force_name_id_format"));
    let [redirect, post] = ["redirect", "post"]
        .map(|binding| source.attribute(&format!("saml_single_logout_service_url_{binding}")));
    record.put(SAML_LOGOUT_URL, or_fallback(&redirect, &post));
    record.put_flag(SAML_LOGOUT_POST, redirect.is_empty() && !post.is_empty());
    match source.attribute("saml_name_id_format").as_str() {
        "email" => record.put(SUBJECT, "mail"),
        format @ ("persistent" | "transient") => record.note(format!(
            "gets each user's Keycloak ID as `NameID`, instead of a {format} identifier"
        )),
        _ => record.put(SUBJECT, "login_name"),
    }
}
