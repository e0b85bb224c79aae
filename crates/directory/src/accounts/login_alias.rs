//! Login aliases: the other names of a user, such as `user@domain` and `DOMAIN\user` in Active
//! Directory.
//!
//! **Invariant:** an alias never shadows a username or an email address, because aliases are looked
//! up last. Conversely, a new username must not be another user's alias, which it would shadow.

use crate::{
    engine::{
        execute::{ExecutionError, reject},
        rejection::Rejection,
        view::ObjectView,
    },
    history::deleted::OwnershipReason,
    model::{
        ChangeAuthor,
        object::{DirectoryObject, UniqueValueKey},
        schema::LOGIN_ALIAS,
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
    sources::is_source,
};

/// The key of an alias in the index of unique values.
pub fn alias_key(text: &str) -> UniqueValueKey {
    UniqueValueKey {
        attribute: LOGIN_ALIAS,
        key: text.to_ascii_lowercase().into_bytes(),
    }
}

/// Rejects a new username that is another user's alias. The sync of a source (an HR file or an LDAP
/// server) is exempt, because the user could otherwise not be synced at all. `before` is `None` if
/// the account did not exist before the change.
pub(crate) fn check_username<O: ObjectView>(
    objects: &O,
    author: &ChangeAuthor,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    let name = after.username();
    if !name.contains('@')
        || before.is_some_and(|before| before.username() == name)
        || matches!(author, ChangeAuthor::Admin(admin) if is_source(admin))
    {
        return Ok(());
    }
    for spelling in [name.to_owned(), AttributeSyntax::LoginName.fold(name)] {
        if let Some(holder) = objects.unique_value_owner(&alias_key(&spelling))?
            && holder != after.id
            && let Some(holder) = objects.object(&holder)?
        {
            return reject(Rejection::ValueTaken {
                attribute: objects.schema().name(LOGIN_ALIAS),
                value: AttributeValue::Text(spelling),
                kind: holder.kind,
                holder: holder.id,
                ownership: OwnershipReason::Current,
            });
        }
    }
    Ok(())
}
