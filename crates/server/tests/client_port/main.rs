//! Tests of the client port of a whole server, over TLS: gRPC, HTTP, LDAP, SCIM and single sign-on.

mod accounts;
mod any_server;
mod audit;
mod bad_input;
mod brute_force;
mod certificates;
mod changes;
mod console;
mod domain;
mod exchange;
mod last_logins;
mod ldap;
mod levels;
mod monitoring;
mod overload;
mod permissions;
mod reverse_proxies;
mod scim;
mod services;
mod site_names;
mod spellings;
mod sso;
mod stories;
mod support;
mod tokens;
mod traces;
