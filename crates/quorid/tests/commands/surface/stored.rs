//! Protobuf messages that are declared in Rust, and so are in no descriptor.

use quorid_test_support::snapshot::{PublicApiSnapshotLines, assert_kept};
use quote::ToTokens as _;
use syn::{Attribute, Item};

use super::sources;

#[test]
fn messages_that_are_declared_in_rust_stay() {
    let mut facts = PublicApiSnapshotLines::new();
    for (path, text) in sources::all() {
        let declared = text.matches("#[prost(").count();
        if declared == 0 {
            continue;
        }
        let package = path.split('/').next().expect("a crate");
        let file = syn::parse_file(&text).expect("valid Rust");
        let known = facts.len();
        facts.extend(
            file.items
                .iter()
                .flat_map(fields)
                .map(|field| format!("{package}::{field}")),
        );
        assert_eq!(
            facts.len() - known,
            declared,
            "{path}: declare each message at the top level, with a name that is unique in its crate"
        );
    }
    assert_kept(
        "stored-rust-messages.txt",
        &facts,
        "Data directories of earlier versions are misread. Keep the tag and the type of each field.",
    );
}

/// Describes the fields of a message, or the variants of a `oneof`.
fn fields(item: &Item) -> Vec<String> {
    if let Item::Struct(message) = item {
        let fields = message.fields.iter().zip(message.fields.members());
        let describe = |(field, name): (&syn::Field, syn::Member)| {
            Some(format!(
                "{}.{} {}",
                message.ident,
                name.to_token_stream(),
                encoding(&field.attrs)?
            ))
        };
        fields.filter_map(describe).collect()
    } else if let Item::Enum(oneof) = item {
        let describe = |variant: &syn::Variant| {
            Some(format!(
                "{}.{} {}",
                oneof.ident,
                variant.ident,
                encoding(&variant.attrs)?
            ))
        };
        oneof.variants.iter().filter_map(describe).collect()
    } else {
        Vec::new()
    }
}

/// The arguments of `#[prost(…)]`, such as `uint64,tag=1`.
fn encoding(attributes: &[Attribute]) -> Option<String> {
    let prost = attributes
        .iter()
        .find(|attribute| attribute.path().is_ident("prost"))?;
    let arguments = prost.meta.require_list().ok()?.tokens.to_string();
    Some(arguments.replace([' ', '"'], ""))
}
