//! Single sign-on, and reports on who has access to which app.
//!
//! `oidc` parses a request, `sso` decides it with a file for each grant type, and `web` encodes the
//! result or maps the `GrantError`. Each grant ends in an `Access` (`sso/access.rs`), from which
//! the tokens are signed. Introspection, userinfo and token exchange compute the `Access` of a
//! presented token again; the preview computes one without a login.
//!
//! A SAML login takes the same steps as an OpenID Connect login, and stores a grant. Only its first
//! request and its last page differ. An app with a `saml_entity` is not an OAuth client.
//!
//! **Invariant:** only a `CurrentIssuer` signs and verifies tokens, codes and assertions, and only
//! a read barrier hands one out. The exception is the setting `sso.stale_reads`, for token checks
//! without a leader.
//!
//! **Invariant:** the ids in a token prove nothing: `sid`, `grant_id` and `credential_id` neither
//! grant nor revoke anything.
//!
//! **Invariant:** no server stores a browser's login to an app before the app has received its
//! tokens. What the browser carries meanwhile is encrypted with the cluster secret, so any server
//! can continue.
//!
//! **Invariant:** the state holds private signing keys only in encrypted form, and applying a
//! command never decrypts them. Only this crate signs tokens or derives anything from the cluster
//! secret.
//!
//! docs/decisions/sso.md has the reasons.

pub mod reports;
pub(crate) mod sso;
