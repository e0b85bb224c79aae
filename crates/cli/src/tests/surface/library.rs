//! Describes the public items of the Rust library `quorid-api` for the snapshot of the public interface. The items are
//! read from the source code.
//!
//! Generated messages are left out, because the snapshot of the gRPC API has them.

#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "most of Rust's syntax declares nothing public"
)]

use std::{collections::BTreeMap, fs, path::Path};

use quorid_api::Reason;
use quote::ToTokens;
use syn::{
    Attribute, Fields, FnArg, ImplItem, Item, ItemImpl, ReturnType, Signature, TraitItem, Type,
    UseTree, Visibility, punctuated::Punctuated,
};

use super::PublicApiSnapshotLines;

const CRATE: &str = "quorid_api";

pub(super) fn facts() -> PublicApiSnapshotLines {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../api/src");
    let mut library = PublicRustItemCollector::default();
    library.read(&source.join("lib.rs"), &source, "");
    library.export("", CRATE);
    library.facts()
}

#[derive(Default)]
struct PublicRustItemCollector {
    /// Items in the source code of each module, by the module's path, such as `tls`.
    modules: BTreeMap<String, Vec<Item>>,
    /// Public path of each item, by the item's own name: `ClientTls` has the path `quorid_api::tls::ClientTls`.
    exported: BTreeMap<String, String>,
    /// Other public paths of types, each with the type's own name: `quorid_api::TlsFiles` for `ClientTlsFiles`.
    aliases: Vec<(String, String)>,
    facts: PublicApiSnapshotLines,
}

impl PublicRustItemCollector {
    fn read(&mut self, file: &Path, dir: &Path, module: &str) {
        let shown = file.display();
        let text = fs::read_to_string(file).unwrap_or_else(|why| panic!("{shown}: {why}"));
        let parsed = syn::parse_file(&text).unwrap_or_else(|why| panic!("{shown}: {why}"));
        let items: Vec<_> = parsed.items.into_iter().filter(is_built).collect();
        for item in &items {
            if let Item::Mod(inner) = item
                && inner.content.is_none()
            {
                let name = inner.ident.to_string();
                let path = join(module, &name);
                self.read(&dir.join(format!("{name}.rs")), &dir.join(&name), &path);
            }
        }
        self.modules.insert(module.to_owned(), items);
    }

    /// Describes the public items of a module for the snapshot of the public interface. Other crates reach them under
    /// the path `public`.
    fn export(&mut self, module: &str, public: &str) {
        for item in self.modules[module].clone() {
            match &item {
                Item::Use(it) if is_public(&it.vis) => self.reexport(&it.tree, "", module, public),
                Item::Mod(it) if is_public(&it.vis) => {
                    let path = format!("{public}::{}", it.ident);
                    self.facts.insert(format!("mod {path}"));
                    self.export(&join(module, &it.ident.to_string()), &path);
                }
                _ => self.define(&item, public),
            }
        }
    }

    fn reexport(&mut self, tree: &UseTree, from: &str, module: &str, public: &str) {
        let (name, renamed) = match tree {
            UseTree::Path(path) => {
                let from = join(from, &path.ident.to_string());
                return self.reexport(&path.tree, &from, module, public);
            }
            UseTree::Group(group) => {
                let trees = group.items.iter();
                return trees.for_each(|tree| self.reexport(tree, from, module, public));
            }
            UseTree::Name(name) => (name.ident.to_string(), name.ident.to_string()),
            UseTree::Rename(it) => (it.ident.to_string(), it.rename.to_string()),
            UseTree::Glob(_) => panic!("{public} exports all of {from}: name the items"),
        };
        let path = format!("{public}::{renamed}");
        let origin = join(module, from.trim_start_matches("self::"));
        let items = self.modules.get(&origin);
        let is_named = |item: &&Item| name_of(item).is_some_and(|it| it == name);
        let item = items.and_then(|items| items.iter().find(is_named).cloned());
        match item {
            // For re-exports of generated messages, of other crates and of public modules, the API
            // snapshot has only the `use` line, not the item's details.
            _ if items.is_none() || self.is_public_module(&origin) => {
                self.facts.insert(format!("use {from}::{name} as {path}"));
                self.exported.entry(name.clone()).or_insert(path.clone());
            }
            Some(item) => self.define(&item, public),
            // A macro defines the variants of `Reason`, so the source code does not have them.
            None if name == "Reason" => {
                let variants = Reason::KNOWN.iter();
                self.facts
                    .extend(variants.map(|it| format!("{path}::{it:?}")));
            }
            None => panic!("{origin}::{name} is exported, but not found in the source"),
        }
        if renamed != name {
            self.aliases.push((path, name));
        }
    }

    fn is_public_module(&self, path: &str) -> bool {
        let (parent, name) = path.rsplit_once("::").unwrap_or(("", path));
        let mut items = self.modules.get(parent).into_iter().flatten();
        items.any(|item| matches!(item, Item::Mod(it) if it.ident == name && is_public(&it.vis)))
    }

    /// Describes an item of a library under its public path, if the item is public. Its methods are added later.
    fn define(&mut self, item: &Item, public: &str) {
        let Some(name) = name_of(item) else { return };
        let path = format!("{public}::{name}");
        let facts = match item {
            Item::Struct(it) if is_public(&it.vis) => of_struct(it, &path, self.has_maker(&name)),
            Item::Enum(it) if is_public(&it.vis) => of_enum(it, &path),
            Item::Trait(it) if is_public(&it.vis) => of_trait(it, &path),
            Item::Fn(it) if is_public(&it.vis) => vec![of_function(&it.sig, public)],
            Item::Const(it) if is_public(&it.vis) => {
                vec![format!("const {path}: {}", text(&it.ty))]
            }
            Item::Type(it) if is_public(&it.vis) => match &*it.ty {
                Type::Path(of) if of.path.segments.iter().all(|it| it.arguments.is_empty()) => {
                    self.aliases.push((path.clone(), last_name(&of.path)));
                    vec![format!("type {path}")]
                }
                of => vec![format!("type {path} = {}", text(of))],
            },
            _ => return,
        };
        self.facts.extend(facts);
        self.exported.insert(name, path);
    }

    fn facts(mut self) -> PublicApiSnapshotLines {
        let exported = self.exported.iter();
        let facts = exported.flat_map(|(name, path)| {
            let blocks = self.blocks_of(name);
            blocks.flat_map(|block| self.of_block(block, path))
        });
        let mut all: PublicApiSnapshotLines = facts.collect();
        all.append(&mut self.facts);
        // Every fact in the snapshot of the public interface about a type is also true for the type's aliases.
        for (alias, name) in &self.aliases {
            let Some(path) = self.exported.get(name) else {
                continue;
            };
            let named = all
                .iter()
                .map(|fact| with_name(&with_name(fact, path, alias), name, last_step(alias)));
            let named: Vec<_> = named.collect();
            all.extend(named);
        }
        let direct: Vec<_> = all.iter().map(|fact| without_into(fact)).collect();
        all.extend(direct);
        all
    }

    fn blocks_of(&self, name: &str) -> impl Iterator<Item = &ItemImpl> {
        let items = self.modules.values().flatten();
        items.filter_map(move |item| match item {
            Item::Impl(block) => match &*block.self_ty {
                Type::Path(of) if last_name(&of.path) == name => Some(block),
                _ => None,
            },
            _ => None,
        })
    }

    /// Returns whether a struct implements `Default` or has a constructor. Then programs can create a value without
    /// naming all fields.
    fn has_maker(&self, name: &str) -> bool {
        self.blocks_of(name).any(|block| match &block.trait_ {
            Some((of, _)) => of.is_ident("Default"),
            None => block.items.iter().any(|item| match item {
                ImplItem::Fn(it) => {
                    let makes_it = it.sig.receiver().is_none() && text(&it.sig.output) == "-> Self";
                    makes_it && is_public(&it.vis)
                }
                _ => false,
            }),
        })
    }

    /// Describes an `impl` block: the public methods and constants of a type, or the trait that the type implements.
    fn of_block(&self, block: &ItemImpl, path: &str) -> Vec<String> {
        if let Some((of, _)) = &block.trait_ {
            let name = last_name(of);
            let mut items = self.modules.values().flatten();
            let is_own = items.any(|item| matches!(item, Item::Trait(it) if it.ident == name));
            return if is_own && !self.exported.contains_key(&name) {
                Vec::new()
            } else {
                vec![format!("impl {} for {path}", text(&of.segments.last()))]
            };
        }
        let items = block.items.iter().filter_map(|item| match item {
            ImplItem::Fn(it) if is_public(&it.vis) && !is_for_tests(&it.attrs) => {
                Some(of_function(&it.sig, path))
            }
            ImplItem::Const(it) if is_public(&it.vis) => {
                Some(format!("const {path}::{}: {}", it.ident, text(&it.ty)))
            }
            _ => None,
        });
        items.collect()
    }
}

/// Describes a struct. If all fields are public, one more field breaks programs that write out a value. So one line
/// names all fields, unless the struct is `non_exhaustive`, has a constructor or implements `Default`.
fn of_struct(it: &syn::ItemStruct, path: &str, has_maker: bool) -> Vec<String> {
    let derived = derived(&it.attrs);
    let may_grow = is_open(&it.attrs) || has_maker || derived.iter().any(|it| it == "Default");
    let is_written_out = !may_grow && it.fields.iter().all(|field| is_public(&field.vis));
    let whole = if is_written_out {
        format!("struct {path}{} {}", text(&it.generics), names(&it.fields))
    } else {
        format!("struct {path}{}", text(&it.generics))
    };
    let public = it.fields.members().zip(&it.fields);
    let public = public.filter(|(_, field)| is_public(&field.vis));
    let fields = public.map(|(name, field)| format!("{path}.{}: {}", text(&name), text(&field.ty)));
    let traits = derived.iter().map(|name| format!("impl {name} for {path}"));
    let whole = whole.trim_end().to_owned();
    [whole].into_iter().chain(fields).chain(traits).collect()
}

/// Describes an enum. One more variant breaks a `match` without a wildcard. So one line names all variants, unless the
/// enum is `non_exhaustive`.
fn of_enum(it: &syn::ItemEnum, path: &str) -> Vec<String> {
    let names: Vec<_> = it.variants.iter().map(|it| it.ident.to_string()).collect();
    let whole = if is_open(&it.attrs) {
        format!("enum {path}")
    } else {
        format!("enum {path} {{ {} }}", names.join(", "))
    };
    let variants = it.variants.iter().map(|variant| {
        let fields = variant.fields.iter().map(|field| match &field.ident {
            Some(name) => format!("{name}: {}", text(&field.ty)),
            None => text(&field.ty),
        });
        let fields: Vec<_> = fields.collect();
        let fields = match &variant.fields {
            Fields::Unit => String::new(),
            Fields::Unnamed(_) => format!("({})", fields.join(", ")),
            Fields::Named(_) => format!(" {{ {} }}", fields.join(", ")),
        };
        format!("{path}::{}{fields}", variant.ident)
    });
    let traits = derived(&it.attrs);
    let traits = traits.iter().map(|name| format!("impl {name} for {path}"));
    [whole].into_iter().chain(variants).chain(traits).collect()
}

/// Describes a trait. One more supertrait or required method breaks its implementations, so one line names them all.
fn of_trait(it: &syn::ItemTrait, path: &str) -> Vec<String> {
    let methods = it.items.iter().filter_map(|item| match item {
        TraitItem::Fn(method) => Some(method),
        _ => None,
    });
    let needed = methods.clone().filter(|method| method.default.is_none());
    let needed: Vec<_> = needed.map(|method| method.sig.ident.to_string()).collect();
    let above = text(&it.supertraits);
    let whole = format!("trait {path}: {above} {{ {} }}", needed.join(", ")).replace("{  }", "{}");
    let methods = methods.map(|method| of_function(&method.sig, path));
    [whole].into_iter().chain(methods).collect()
}

/// Describes a function by its types. Names of parameters are left out, because callers do not write them.
fn of_function(signature: &Signature, path: &str) -> String {
    let parameters = signature.inputs.iter().map(|parameter| match parameter {
        FnArg::Receiver(it) => text(it).trim_start_matches("mut ").to_owned(),
        FnArg::Typed(it) => text(&it.ty),
    });
    let parameters: Vec<_> = parameters.collect();
    let returned = match &signature.output {
        ReturnType::Default => String::new(),
        ReturnType::Type(_, of) => format!(" -> {}", text(of)),
    };
    let kind = match (&signature.constness, &signature.asyncness) {
        (Some(_), _) => "const fn",
        (None, Some(_)) => "async fn",
        (None, None) => "fn",
    };
    let bounds = signature
        .generics
        .where_clause
        .as_ref()
        .map(|it| format!(" {}", text(it)));
    format!(
        "{kind} {path}::{}{}({}){returned}{}",
        signature.ident,
        text(&signature.generics),
        parameters.join(", "),
        bounds.unwrap_or_default()
    )
}

fn names(fields: &Fields) -> String {
    let names: Vec<_> = fields.members().map(|name| text(&name)).collect();
    if names.is_empty() {
        String::new()
    } else {
        format!("{{ {} }}", names.join(", "))
    }
}

fn last_name(path: &syn::Path) -> String {
    let last = path.segments.last().expect("a path has a name");
    last.ident.to_string()
}

fn last_step(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

fn name_of(item: &Item) -> Option<String> {
    let name = match item {
        Item::Struct(it) => &it.ident,
        Item::Enum(it) => &it.ident,
        Item::Trait(it) => &it.ident,
        Item::Type(it) => &it.ident,
        Item::Const(it) => &it.ident,
        Item::Fn(it) => &it.sig.ident,
        _ => return None,
    };
    Some(name.to_string())
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// Returns whether an item is part of the library that programs use. Generated code, tests and fuzz targets are not.
fn is_built(item: &Item) -> bool {
    match item {
        Item::Mod(it) => !is_for_tests(&it.attrs) && it.ident != "proto",
        Item::Impl(it) => !is_for_tests(&it.attrs),
        Item::Fn(it) => !is_for_tests(&it.attrs),
        _ => true,
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|it| it.path().is_ident("cfg"))
}

fn is_open(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|it| it.path().is_ident("non_exhaustive"))
}

fn derived(attributes: &[Attribute]) -> Vec<String> {
    let derives = attributes.iter().filter(|it| it.path().is_ident("derive"));
    let paths = derives.flat_map(|it| {
        let parse = Punctuated::<syn::Path, syn::Token![,]>::parse_terminated;
        it.parse_args_with(parse).expect("a list of traits")
    });
    let names = paths.map(|path| path.segments.last().map(|it| it.ident.to_string()));
    names.flatten().collect()
}

/// Replaces the name of a type by an alias in one line of the public interface's snapshot.
fn with_name(fact: &str, name: &str, alias: &str) -> String {
    let is_of_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut renamed = String::new();
    let mut rest = fact;
    while let Some(at) = rest.find(name) {
        let (before, after) = (&rest[..at], &rest[at + name.len()..]);
        let is_whole = !before.ends_with(is_of_word) && !after.starts_with(is_of_word);
        renamed += before;
        renamed += if is_whole { alias } else { name };
        rest = after;
    }
    renamed + rest
}

/// Replaces `impl Into<T>` by `T` in the description of a function, because both accept a `T`.
fn without_into(fact: &str) -> String {
    let Some((before, inner)) = fact.split_once("impl Into<") else {
        return fact.to_owned();
    };
    let mut depth = 1;
    let end = inner.find(|c| {
        depth += i32::from(c == '<') - i32::from(c == '>');
        depth == 0
    });
    let (taken, after) = inner.split_at(end.expect("brackets are closed"));
    format!("{before}{taken}{}", without_into(&after[1..]))
}

fn join(module: &str, name: &str) -> String {
    match module {
        "" => name.to_owned(),
        module => format!("{module}::{name}"),
    }
}

/// Formats Rust code from its tokens, with the usual spaces.
fn text(code: &impl ToTokens) -> String {
    let mut text = String::new();
    for word in code.to_token_stream().to_string().split_whitespace() {
        let is_tight = word.starts_with([',', ';', ':', '.', ')', ']', '>', '?', '<', '('])
            || text.ends_with(['&', '(', '[', '<', '!', '.', '\''])
            || text.ends_with("::");
        if !text.is_empty() && !is_tight {
            text.push(' ');
        }
        text.push_str(word);
    }
    text
}
