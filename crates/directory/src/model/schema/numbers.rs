//! The numbers of the built-in attributes to which other code gives a meaning.
//!
//! A *provider* is an upstream identity provider, and a *source* is an HR file or an LDAP server
//! that users are synced from.

use super::AttributeNumber;

/// Number of the attribute for the username of an account.
pub const LOGIN_NAME: AttributeNumber = AttributeNumber(1);
/// Number of the attribute for the display name of a user.
pub const REAL_NAME: AttributeNumber = AttributeNumber(2);
/// Number of the attribute for the given name of a user.
pub const GIVEN_NAME: AttributeNumber = AttributeNumber(3);
/// Number of the attribute for the family name of a user.
pub const FAMILY_NAME: AttributeNumber = AttributeNumber(4);
/// Number of the attribute for the phone numbers of a user.
pub const PHONE: AttributeNumber = AttributeNumber(6);
/// Number of the attribute for the job title of a user.
pub const TITLE: AttributeNumber = AttributeNumber(7);
/// Number of the attribute for the department of a user.
pub const DEPARTMENT: AttributeNumber = AttributeNumber(8);
/// Number of the attribute for the language of a user.
pub const LOCALE: AttributeNumber = AttributeNumber(10);
/// Number of the attribute for the time zone of a user.
pub const ZONE: AttributeNumber = AttributeNumber(11);
/// Number of the attribute for the public SSH keys of an account.
pub const SSH_PUBLIC_KEY: AttributeNumber = AttributeNumber(12);
/// Number of the attribute for the description of an account or a group.
pub const DESCRIPTION: AttributeNumber = AttributeNumber(13);
/// Number of the attribute for the name of a group.
pub const GROUP_NAME: AttributeNumber = AttributeNumber(14);

/// Number of the attribute for the email addresses of an account. Password reset links are sent to
/// the first address.
pub const MAIL: AttributeNumber = AttributeNumber(5);
/// Number of the attribute for the POSIX number of an account or a group. For an account, it is
/// both the user id and the group id.
pub const POSIX_NUMBER: AttributeNumber = AttributeNumber(15);
/// Number of the attribute for the home directory of an account.
pub const HOME: AttributeNumber = AttributeNumber(16);
/// Directory with the home directories of accounts that have a POSIX number but no stored home
/// directory.
pub const DEFAULT_HOME_PREFIX: &str = "/home/";

/// Number of the attribute for the roles that a group grants to its members.
pub const ROLE: AttributeNumber = AttributeNumber(22);
/// Number of the attribute for the ids that SCIM clients have given an object.
pub const EXTERNAL_ID: AttributeNumber = AttributeNumber(24);
/// Number of the attribute that disables an account. A disabled account cannot log in.
pub const DISABLED: AttributeNumber = AttributeNumber(19);
/// Number of the attribute for the time from which an account can log in.
pub const VALID_FROM: AttributeNumber = AttributeNumber(20);
/// Number of the attribute for the time from which an account can no longer log in.
pub const EXPIRES: AttributeNumber = AttributeNumber(21);
/// Number of the attribute for the time at which the lock of an account ends. Accounts are locked
/// after too many wrong passwords.
pub const LOCKED_UNTIL: AttributeNumber = AttributeNumber(25);

/// Number of the attribute for an app's redirect URIs, to which a browser may return after a login.
/// A service account with a redirect URI is an app.
pub const REDIRECT_URI: AttributeNumber = AttributeNumber(26);
/// Number of the attribute for the addresses to which a browser may return after a logout from an
/// app.
pub const LOGOUT_URI: AttributeNumber = AttributeNumber(27);
/// Number of the attribute for the address at which an app receives back-channel logouts.
pub const LOGOUT_NOTICE_ADDRESS: AttributeNumber = AttributeNumber(28);
/// Number of the attribute for the start page of an app.
pub const APP_ADDRESS: AttributeNumber = AttributeNumber(29);
/// Number of the attribute that marks an app as a public OAuth client, which has no client secret.
pub const PUBLIC_CLIENT: AttributeNumber = AttributeNumber(30);
/// Number of the attribute that makes an app ask for a user's consent before it gets their data.
pub const ASKS_CONSENT: AttributeNumber = AttributeNumber(31);
/// Number of the group attribute that lists the apps to which the group's members may log in.
pub const OPENS_APP: AttributeNumber = AttributeNumber(32);
/// Number of the attribute for the name of an app that users see, such as `Gitea`.
pub const APP_NAME: AttributeNumber = AttributeNumber(33);
/// Number of the attribute for the time for which the ID tokens of an app are valid.
pub const ID_TOKEN_LIFETIME: AttributeNumber = AttributeNumber(34);
/// Number of the attribute for the algorithm that signs the tokens of an app.
pub const SIGNING_ALGORITHM: AttributeNumber = AttributeNumber(35);
/// Number of the attribute that lists the kinds of second factors that a user has.
pub const SECOND_FACTORS: AttributeNumber = AttributeNumber(36);
/// Number of the attribute of apps and groups that require a second factor.
pub const NEEDS_SECOND_FACTOR: AttributeNumber = AttributeNumber(37);
/// Number of the attribute of apps and groups that require a fresh login.
pub const NEEDS_FRESH_LOGIN: AttributeNumber = AttributeNumber(38);
/// Number of the attribute for the audience of an API. A service account with one is an API.
pub const API_ADDRESS: AttributeNumber = AttributeNumber(39);
/// Number of the attribute for the scopes that an API has.
pub const API_SCOPE: AttributeNumber = AttributeNumber(40);
/// Number of the attribute for the APIs for which a service may get tokens.
pub const CALLS_API: AttributeNumber = AttributeNumber(41);
/// Number of the group attribute for the scopes of APIs and the roles in apps that the group's
/// members have.
pub const GRANTS: AttributeNumber = AttributeNumber(42);
/// Number of the attribute that copies attributes of accounts into the tokens of an app or an API.
pub const CLAIM: AttributeNumber = AttributeNumber(43);
/// Number of the attribute like [`CLAIM`] that may also copy attributes which only staff read.
pub const STAFF_CLAIM: AttributeNumber = AttributeNumber(44);
/// Number of the attribute for the patterns of the group names that appear in the tokens of an app
/// or an API.
pub const GROUP_FILTER: AttributeNumber = AttributeNumber(45);
/// Number of the attribute that chooses the claim `sub` for an app or an API.
pub const SUBJECT: AttributeNumber = AttributeNumber(46);
/// Number of the attribute for additional client ids of a service.
pub const CLIENT_ALIAS: AttributeNumber = AttributeNumber(47);
/// Number of the attribute for the public keys that verify the client assertions of a service.
pub const CLIENT_KEY: AttributeNumber = AttributeNumber(48);
/// Number of the attribute that lets dynamic client registration hand out the client id of a public
/// app.
pub const ALLOWS_REGISTRATION: AttributeNumber = AttributeNumber(49);
/// Number of the attribute for the base URL of an app's SCIM server.
pub const SCIM_ADDRESS: AttributeNumber = AttributeNumber(50);
/// Number of the attribute that lets provisioning take over an app's users and groups with equal
/// names.
pub const SCIM_ADOPTS: AttributeNumber = AttributeNumber(51);
/// Number of the attribute that lets provisioning delete an app's users and groups after a purge.
pub const SCIM_DELETES: AttributeNumber = AttributeNumber(52);
/// Number of the attribute for the URL at which an app gets every change.
pub const WEBHOOK_ADDRESS: AttributeNumber = AttributeNumber(53);
/// Number of the group attribute for the groups whose members may join it for a while.
pub const MAY_JOIN: AttributeNumber = AttributeNumber(54);
/// Number of the group attribute for the longest time for which users may join it.
pub(crate) const LONGEST_MEMBERSHIP: AttributeNumber = AttributeNumber(55);
/// Number of the attribute for the entity id of an app that uses SAML instead of OpenID Connect.
pub const SAML_ENTITY: AttributeNumber = AttributeNumber(56);
/// Number of the attribute for the names and values of the attributes that a SAML app gets.
pub const SAML_ATTRIBUTE: AttributeNumber = AttributeNumber(57);
/// Number of the attribute for the id of the key that signs for a SAML app.
pub const SAML_KEY: AttributeNumber = AttributeNumber(58);
/// Number of the attribute for the issuer of a provider. A service account with one is a provider.
pub const PROVIDER_ISSUER: AttributeNumber = AttributeNumber(59);
/// Number of the attribute for the preset of a provider.
pub const PROVIDER_PRESET: AttributeNumber = AttributeNumber(60);
/// Number of the attribute for this directory's client id at a provider.
pub const PROVIDER_CLIENT_ID: AttributeNumber = AttributeNumber(61);
/// Number of the attribute for additional scopes to request from a provider.
pub const PROVIDER_SCOPE: AttributeNumber = AttributeNumber(62);
/// Number of the attribute for the claims that a user needs for a login via a provider.
pub const PROVIDER_ADMITS: AttributeNumber = AttributeNumber(63);
/// Number of the attribute that lets a provider create accounts.
pub const PROVIDER_CREATES: AttributeNumber = AttributeNumber(64);
/// Number of the attribute for the claim of a provider that equals the external ids of a SCIM
/// client.
pub const PROVIDER_LINKS_BY: AttributeNumber = AttributeNumber(65);
/// Number of the attribute for the values of a provider's claim `amr` that count as a second
/// factor.
pub const PROVIDER_TRUSTED_AMR: AttributeNumber = AttributeNumber(66);
/// Number of the attribute for the public keys of a provider that the servers cannot reach.
pub const PROVIDER_KEYS: AttributeNumber = AttributeNumber(67);
/// Number of the attribute for a user's links to accounts at providers.
pub const PROVIDER_LINK: AttributeNumber = AttributeNumber(68);
/// Number of the group attribute for the providers' claims by which users join and leave the group
/// when they log in.
pub const FOLLOWS_CLAIM: AttributeNumber = AttributeNumber(69);
/// Number of the attribute for the subjects at providers whose tokens replace a service's client
/// secret.
pub const WORKLOAD: AttributeNumber = AttributeNumber(70);
/// Number of the attribute for the `sub` that a user had at an earlier identity server.
pub const FORMER_SUBJECT: AttributeNumber = AttributeNumber(71);
/// Number of the attribute for the file or the migration that owns an object.
pub const MANAGED_BY: AttributeNumber = AttributeNumber(72);
/// Number of the attribute by which a migration notices what has changed at its source.
pub const MIGRATED_STATE: AttributeNumber = AttributeNumber(73);
/// Number of the attribute that opens an app or an API to everybody, or to its groups.
pub const OPEN_TO: AttributeNumber = AttributeNumber(74);
/// Number of the attribute for the flows that a client may use.
pub const CLIENT_FLOW: AttributeNumber = AttributeNumber(75);
/// Number of the attribute that requires PKCE of an app with a secret.
pub const NEEDS_PKCE: AttributeNumber = AttributeNumber(76);
/// Number of the attribute that lets the accounts which a provider has created log in without it.
pub(crate) const PROVIDER_ALLOWS_LOCAL_LOGINS: AttributeNumber = AttributeNumber(77);
/// Number of the attribute that admits the guests of a tenant of Entra ID.
pub(crate) const PROVIDER_ALLOWS_GUESTS: AttributeNumber = AttributeNumber(78);
/// Number of the attribute that confirms the usernames of a provider's new accounts.
pub(crate) const PROVIDER_CONFIRMS_NAMES: AttributeNumber = AttributeNumber(79);
/// Number of the attribute for the username that a manager has confirmed.
pub const CONFIRMED_LOGIN_NAME: AttributeNumber = AttributeNumber(80);
/// Number of the attribute that closes an app or an API to accounts whose self-chosen name is not
/// confirmed.
pub(crate) const NEEDS_CONFIRMED_NAME: AttributeNumber = AttributeNumber(81);
/// Number of the attribute that chooses the `userName` at an app's SCIM server.
pub const SCIM_USER_NAME: AttributeNumber = AttributeNumber(82);
/// Number of the attribute for the features that an app's SCIM server does not support.
pub const SCIM_LACKS: AttributeNumber = AttributeNumber(83);
/// Number of the attribute that applies the deletion threshold to mass creation at an app.
pub const SCIM_BRAKES_CREATION: AttributeNumber = AttributeNumber(84);
/// Number of the attribute for the URL at which provisioning gets access tokens for an app's SCIM
/// server.
pub const SCIM_TOKEN_ADDRESS: AttributeNumber = AttributeNumber(85);
/// Number of the attribute for the client id to use at [`SCIM_TOKEN_ADDRESS`].
pub const SCIM_CLIENT_ID: AttributeNumber = AttributeNumber(86);
/// Number of the attribute for the scopes to request at [`SCIM_TOKEN_ADDRESS`].
pub const SCIM_SCOPE: AttributeNumber = AttributeNumber(87);
/// Number of the attribute that rejects a SAML app's requests if they cannot be satisfied.
pub const SAML_STRICT: AttributeNumber = AttributeNumber(88);
/// Number of the attribute for the indexes of a SAML app's consumers.
pub const SAML_CONSUMER_INDEX: AttributeNumber = AttributeNumber(89);
/// Number of the attribute for the well-known attributes that a SAML app gets beside its others.
pub const SAML_REQUESTED_ATTRIBUTE: AttributeNumber = AttributeNumber(90);
/// Number of the attribute for the domain of a SAML app's scoped attributes.
pub const SAML_SCOPE: AttributeNumber = AttributeNumber(91);
/// Number of the attribute for the `RelayState` of a login that a SAML app has not asked for.
pub const SAML_RELAY_STATE: AttributeNumber = AttributeNumber(92);
/// Number of the attribute for the ways in which a provider differs from others.
pub const PROVIDER_QUIRK: AttributeNumber = AttributeNumber(93);
/// Number of the attribute for the time for which the access tokens of a client or an API are
/// valid.
pub const ACCESS_TOKEN_LIFETIME: AttributeNumber = AttributeNumber(94);
/// Number of the attribute for the time after a login for which its tokens can be refreshed.
pub const REFRESH_TOKEN_LIFETIME: AttributeNumber = AttributeNumber(95);
/// Number of the attribute for claims with other names, nested ones, and constants.
pub const MAPPED_CLAIM: AttributeNumber = AttributeNumber(96);
/// Number of the attribute for the URL at which a client publishes its keys.
pub const CLIENT_KEYS_ADDRESS: AttributeNumber = AttributeNumber(97);
/// Number of the attribute that accepts an endpoint as the audience of a client's assertions.
pub const ALLOWS_ENDPOINT_AUDIENCE: AttributeNumber = AttributeNumber(98);
/// Number of the attribute that requires tokens of a client, or for an API, to be bound to a key.
pub const NEEDS_DPOP: AttributeNumber = AttributeNumber(99);
/// Number of the attribute that requires an app to push its authorization requests.
pub const NEEDS_PUSHED_REQUESTS: AttributeNumber = AttributeNumber(100);
/// Number of the attribute that gives a client the access tokens of another identity server.
pub const TOKEN_FORMAT: AttributeNumber = AttributeNumber(101);
/// Number of the attribute for the shared roles ([`SHARED_ROLE`]) that appear in a client's tokens.
pub const ROLE_FILTER: AttributeNumber = AttributeNumber(102);
/// Number of the attribute for the shared roles that everybody has at a client.
pub const FIXED_ROLE: AttributeNumber = AttributeNumber(103);
/// Number of the attribute for the scopes that a client gets without asking.
pub const DEFAULT_SCOPE: AttributeNumber = AttributeNumber(104);
/// Number of the attribute for the scopes that a client gets if it asks.
pub const OPTIONAL_SCOPE: AttributeNumber = AttributeNumber(105);
/// Number of the attribute for the audiences of a client's access tokens.
pub const TOKEN_AUDIENCE: AttributeNumber = AttributeNumber(106);
/// Number of the attribute for the patterns of redirect URIs that an earlier identity server
/// accepted.
pub const REDIRECT_PATTERN: AttributeNumber = AttributeNumber(107);
/// Number of the attribute like [`REDIRECT_PATTERN`] for the addresses after a logout.
pub const LOGOUT_PATTERN: AttributeNumber = AttributeNumber(108);
/// Number of the attribute for the rejected redirect URIs that a pattern matches.
pub const TRIED_REDIRECT_URI: AttributeNumber = AttributeNumber(109);
/// Number of the attribute like [`TRIED_REDIRECT_URI`] for the addresses after a logout.
pub const TRIED_LOGOUT_URI: AttributeNumber = AttributeNumber(110);
/// Number of the attribute that lets a public app log users in without PKCE.
pub const PKCE_OPTIONAL: AttributeNumber = AttributeNumber(111);
/// Number of the attribute that replaces [`REFRESH_TOKEN_LIFETIME`] for logins with
/// `offline_access`.
pub const OFFLINE_TOKEN_LIFETIME: AttributeNumber = AttributeNumber(112);
/// Number of the attribute for the `sub` that an M2M app had at an earlier identity server.
pub const MACHINE_SUBJECT: AttributeNumber = AttributeNumber(113);
/// Number of the group attribute for a role of its members that can appear in any client's tokens.
pub const SHARED_ROLE: AttributeNumber = AttributeNumber(114);
/// Number of the group attribute for its path at an earlier identity server.
pub const GROUP_PATH: AttributeNumber = AttributeNumber(115);
/// Number of the attribute for the id that a group or a service has at the source of a migration.
pub const SOURCE_ID: AttributeNumber = AttributeNumber(116);
/// Number of the attribute for digests of the values that the last migration has set.
pub const MIGRATED_VALUES: AttributeNumber = AttributeNumber(117);
/// Number of the group attribute for the accounts that own it.
pub(crate) const OWNED_BY: AttributeNumber = AttributeNumber(118);
/// Number of the group attribute for the groups whose members own it.
pub const OWNED_BY_GROUP: AttributeNumber = AttributeNumber(119);
/// Number of the flag that lets users ask for membership of a group.
pub(crate) const TAKES_REQUESTS: AttributeNumber = AttributeNumber(120);
/// Number of the group attribute for the length of the memberships that owners give.
pub(crate) const REVIEW_PERIOD: AttributeNumber = AttributeNumber(121);
/// Number of the attribute with the rule that decides which users are in a group.
pub const MEMBER_RULE: AttributeNumber = AttributeNumber(122);
/// Number of the attribute with the time at which an inactive account is disabled.
pub const DORMANCY_DEADLINE: AttributeNumber = AttributeNumber(123);
/// Number of the attribute that exempts a user from being disabled as inactive.
pub const NEVER_DORMANT: AttributeNumber = AttributeNumber(124);
/// Number of the attribute that lists why a user is disabled.
pub const HOLDS: AttributeNumber = AttributeNumber(125);
/// Number of the attribute that links a user to the entry which checks the password: `SOURCE:ID`.
pub const PASSWORD_SOURCE: AttributeNumber = AttributeNumber(126);
/// Number of the attribute that lets an app's redirect URIs match the paths below them.
pub const ALLOWS_PATH_WILDCARDS: AttributeNumber = AttributeNumber(127);
/// Number of the attribute that lists additional origins whose scripts may send credentials for an
/// app.
pub const WEB_ORIGIN: AttributeNumber = AttributeNumber(128);
/// Number of the attribute that names the levels of authentication that an app can request.
pub const ACR_LEVEL: AttributeNumber = AttributeNumber(129);
/// Number of the attribute that has a SAML app's logout endpoint, and then its endpoint for
/// responses.
pub const SAML_LOGOUT_URL: AttributeNumber = AttributeNumber(130);
/// Number of the attribute that says that a SAML app's logout endpoint has the binding HTTP-POST.
pub const SAML_LOGOUT_POST: AttributeNumber = AttributeNumber(131);
/// Number of the attribute that has the public keys that verify a SAML app's logout requests.
pub const SAML_APP_KEY: AttributeNumber = AttributeNumber(132);
/// Number of the attribute that limits a Keycloak client's introspection to tokens for its
/// audience.
pub const INTROSPECTS_OWN_AUDIENCE: AttributeNumber = AttributeNumber(133);
/// Number of the attribute with the time of the last password change, as a user's source writes it.
pub const SOURCE_PASSWORD_TIME: AttributeNumber = AttributeNumber(134);
/// Number of the attribute that lets a service have `http://` URLs on hosts other than loopback.
pub const ALLOWS_PLAIN_HTTP: AttributeNumber = AttributeNumber(135);
/// Number of the attribute with the other names that a user logs in with, such as a UPN.
pub const LOGIN_ALIAS: AttributeNumber = AttributeNumber(136);
/// Number of the attribute that lists, for each source, the attributes that it has written.
pub const SOURCE_ATTRIBUTES: AttributeNumber = AttributeNumber(137);
/// Number of the attribute that lists the LDAP replicas which have reported a loss of access.
pub const SOURCE_REVOCATIONS: AttributeNumber = AttributeNumber(138);
