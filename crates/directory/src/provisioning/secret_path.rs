//! Path and query of a webhook's address. Automation services put their secret there, so only
//! admins read them.

use crate::{
    history::recorded::HistoryRecord,
    model::{object::DirectoryObject, schema::WEBHOOK_ADDRESS, value::AttributeValue},
};

/// Replaces path and query. No valid address has a `#`, so a client cannot store the shortened one
/// by mistake.
const HIDDEN: &str = "/#hidden";

/// Returns path and query of a web address; `None` if it has none but `/`.
pub fn secret_path(address: &str) -> Option<&str> {
    let (_, rest) = address.split_once("://")?;
    Some(&rest[rest.find(['/', '?'])?..]).filter(|path| *path != "/")
}

fn hide(values: &mut [AttributeValue]) {
    for value in values {
        if let AttributeValue::Text(address) = value
            && let Some(bytes) = secret_path(address).map(str::len)
        {
            address.replace_range(address.len() - bytes.., HIDDEN);
        }
    }
}

impl DirectoryObject {
    /// Whether the object has an address whose path may be a secret.
    pub fn has_secret_path(&self) -> bool {
        secret_path(self.text(WEBHOOK_ADDRESS)).is_some()
    }

    /// Removes the secret path, for a reader who is not an admin.
    pub fn hide_secret_path(&mut self) {
        if let Some(values) = self.attributes.get_mut(&WEBHOOK_ADDRESS) {
            hide(values);
        }
    }
}

impl HistoryRecord {
    /// Removes the path of the old and the new address of a webhook, for a reader who is not an
    /// admin.
    pub fn hide_secret_path(&mut self) {
        if let Self::Object(record) = self
            && let Some(change) = record.attributes.get_mut(&WEBHOOK_ADDRESS)
        {
            hide(&mut change.before);
            hide(&mut change.after);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::syntax::AttributeSyntax;

    #[test]
    fn only_scheme_host_and_port_stay_and_the_result_cannot_be_stored() {
        for (address, shown) in [
            ("https://a.example.org", "https://a.example.org"),
            ("https://a.example.org/", "https://a.example.org/"),
            ("https://a:8443/hook/b", "https://a:8443/#hidden"),
            ("http://[::1]/?sig=b", "http://[::1]/#hidden"),
            ("https://a?to=https://b/c", "https://a/#hidden"),
        ] {
            let mut values = [AttributeValue::Text(address.to_owned())];
            hide(&mut values);
            assert_eq!(values[0].as_text(), Some(shown));
            assert_eq!(
                AttributeSyntax::WebAddress.parse(shown).is_ok(),
                shown == address
            );
        }
    }
}
