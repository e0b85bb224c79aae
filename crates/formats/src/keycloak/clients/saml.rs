//! The entity id and the `NameID` of a client that uses SAML.

use quorid_directory::{SAML_ENTITY, SUBJECT};

use crate::keycloak::{Record, realm::Client};

pub(super) fn translate(source: &Client, record: &mut Record) {
    record.put(SAML_ENTITY, &source.client_id);
    record.advise(
        "uses SAML, and needs Quorid's metadata instead of Keycloak's",
        "app show",
        "",
    );
    match source.attribute("saml_name_id_format").as_str() {
        "email" => record.put(SUBJECT, "mail"),
        format @ ("persistent" | "transient") => record.note(format!(
            "gets each person's id of Keycloak as `NameID`, instead of a {format} name"
        )),
        _ => record.put(SUBJECT, "login_name"),
    }
}
