//! Tests of the directory's rules through the public interface of the crate, with one file for each topic.

mod accounts;
mod attributes;
mod deleted;
mod factors;
mod filters;
mod groups;
mod history;
mod invariants;
mod levels;
mod locks;
mod numbers;
mod password_links;
mod references;
mod requests;
mod revert;
mod revocation;
mod rights;
mod samples;
mod services;
mod settings;
mod site_attributes;
mod sso;
mod support;
mod suspended;
mod tokens;
mod values;
