//! Login aliases: the other names of a user, such as `user@domain` and `DOMAIN\user` in Active
//! Directory.
//!
//! **Invariant:** an alias never takes a login from a username or an email address, because it is
//! looked up last. So that a username cannot take one from an alias, it must not be another user's.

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

/// Rejects a new username that is another user's alias. A source may choose one, because it would
/// otherwise lose the whole user.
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
                held: OwnershipReason::Current,
            });
        }
    }
    Ok(())
}
