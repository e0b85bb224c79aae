//! Tests of single sign-on over HTTP, as browsers and apps use it.
//!
//! They contain the cases of the certification plans of the OpenID Foundation for basic providers,
//! discovery and logout, written anew from the specifications. The original test suite was not run.

mod access;
mod apis;
mod authors;
mod back_channel;
mod bad_input;
mod browser;
mod budgets;
mod claims;
mod client_secrets;
mod code_flow;
mod consent;
mod console;
mod delegation;
mod devices;
mod discovery;
mod event_recording;
mod factors;
mod forward_auth;
mod growth;
mod home;
mod languages;
mod login_page;
mod logout;
mod offboardings;
mod one_grant;
mod prompts;
mod providers;
mod provisioning;
mod read_scope;
mod refresh;
mod remedies;
mod round_trips;
mod saml_logout;
mod stale_reads;
mod testbed;
mod token_options;
