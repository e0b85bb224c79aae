//! How forms present the built-in attributes: label, hint and section.
//!
//! The options of apps declare theirs in [`OPTIONS`]. An attribute that is in neither table is
//! internal, and no form shows it.

use strum::IntoStaticStr;

use super::SchemaAttribute;
use crate::apps::options::{AppOption, OPTIONS};

/// Presentation of a built-in attribute.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    /// The built-in name of the attribute.
    pub name: &'static str,
    /// Its section in a form.
    pub section: Section,
    /// Its label in forms and on detail pages.
    pub label: &'static str,
    /// Hint below its input. If this is empty, the input has the hint of its syntax.
    pub hint: &'static str,
}

/// A group of related inputs. Forms show the sections in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
pub enum Section {
    /// Names and client IDs.
    Name,
    /// Email address, phone number and locale.
    Contact,
    /// A user's place in the organisation.
    #[strum(serialize = "Organization")]
    Organisation,
    /// URLs and behaviour of an app's logins.
    Login,
    /// Options of SAML apps.
    #[strum(serialize = "SAML")]
    Saml,
    /// Audience and scopes.
    #[strum(serialize = "API")]
    Api,
    /// Claims and lifetimes.
    Tokens,
    /// Allowed flows and their requirements.
    Flows,
    /// Client authentication.
    Credentials,
    /// Account state, roles and login requirements.
    Access,
    /// Delegation of a group to its owners.
    Owners,
    /// Ways to become a member without an admin.
    Membership,
    /// POSIX attributes and SSH keys.
    Unix,
    /// SCIM targets and webhooks.
    Provisioning,
    /// Settings of an identity provider.
    Provider,
    /// Behaviour carried over from a previous identity server.
    Migration,
    /// Custom attributes, and those that fit nowhere else.
    Other,
}

impl Section {
    /// Its heading in a form.
    pub fn title(self) -> &'static str {
        self.into()
    }
}

impl SchemaAttribute {
    /// The attribute's row among the fields of users, groups and service accounts.
    pub fn field(&self) -> Option<&'static Field> {
        let name = self.builtin_name()?;
        FIELDS.iter().find(|field| field.name == name)
    }

    /// The attribute's row among the options of apps.
    pub fn app_option(&self) -> Option<&'static AppOption> {
        OPTIONS
            .iter()
            .find(|option| option.attribute == self.number)
    }

    /// The attribute's section, and its rank within it. `None` if the attribute is internal.
    pub fn form_position(&self) -> Option<(Section, usize)> {
        // Custom attributes come last.
        let Some(name) = self.builtin_name() else {
            return Some((Section::Other, usize::MAX));
        };
        let fields = FIELDS.iter().map(|field| (field.name, field.section));
        let options = OPTIONS.iter().map(|option| (option.name(), option.section));
        let mut declared = fields.chain(options).enumerate();
        declared.find_map(|(rank, (other, section))| (other == name).then_some((section, rank)))
    }
}

const FIELDS: &[Field] = {
    use Section::{
        Access, Contact, Login, Membership, Migration, Name, Organisation, Other, Owners, Provider,
        Provisioning, Unix,
    };
    &[
        field(Name, "login_name", "Username"),
        field(Name, "real_name", "Full name"),
        field(Name, "given_name", "Given name"),
        field(Name, "family_name", "Family name"),
        field(Name, "group_name", "Group name"),
        field(Name, "description", "Description"),
        field(Contact, "mail", "Email"),
        field(Contact, "phone", "Phone"),
        field(Contact, "locale", "Language").hint("For example pt-PT."),
        field(Contact, "zone", "Time zone").hint("For example Europe/Lisbon."),
        field(Organisation, "title", "Title"),
        field(Organisation, "department", "Department"),
        field(Organisation, "manager", "Manager"),
        field(Organisation, "employee_number", "Employee number"),
        field(Access, "disabled", "Disabled"),
        field(Access, "locked_until", "Locked until"),
        field(Access, "valid_from", "Valid from"),
        field(Access, "expires", "Expires"),
        field(Access, "never_dormant", "Exempt from inactivity policy")
            .hint("The account is not disabled for inactivity."),
        field(Access, "role", "Role").hint(
            "The roles are Reader, Help desk, User manager and Admin, and each includes the \
             permissions of the one before it. An Auditor is a Reader who can also see changes, \
             logins and access reports.",
        ),
        field(Access, "opens_app", "Apps")
            .hint("Client IDs of the apps that members have access to, one per line."),
        field(Access, "grants", "Grants").hint(
            "API scopes and app roles that members get, such as billing:read or \
         grafana:admin. One per line.",
        ),
        field(Access, "needs_second_factor", "Require MFA"),
        field(Access, "needs_fresh_login", "Require re-authentication"),
        field(Owners, "owned_by", "Owners")
            .hint("Usernames. Owners add and remove members."),
        field(Owners, "owned_by_group", "Owner groups").hint(
            "Group names, one per line. All their members become owners, and can add and \
         remove members of this group.",
        ),
        field(Owners, "takes_requests", "Accept requests")
            .hint("All users can see the group's name and description, and request membership."),
        field(Owners, "review_period", "Review period").hint(
            "For example 90d. Memberships that an owner grants expire after this time, unless \
         an owner renews them.",
        ),
        field(Membership, "may_join", "Eligible groups").hint(
            "Group names, one per line. Their members can join this group temporarily, \
         without approval.",
        ),
        field(Membership, "longest_membership", "Maximum duration")
            .hint("How long a temporary membership can last: from 1m to 24h. The default is 1h."),
        field(Membership, "follows_claim", "Provider claims").hint(
            "PROVIDER:CLAIM=VALUE, such as gitlab:groups=acme/web. Users join and leave the \
         group when they log in via that provider.",
        ),
        field(Membership, "member_rule", "Member rule"),
        field(Unix, "posix_number", "POSIX number"),
        field(Unix, "gecos", "Gecos"),
        field(Unix, "home", "Home"),
        field(Unix, "shell", "Shell"),
        field(Unix, "ssh_public_key", "SSH public key")
            .hint("One key per line, as in the file id_ed25519.pub."),
        field(Unix, "confirmed_login_name", "Confirmed username")
            .hint("A user who chose their own username can have SSH keys only after that username \
                is confirmed here."),
        field(Login, "open_to", "Open to"),
        field(Provisioning, "scim_address", "SCIM URL"),
        field(Provisioning, "scim_adopts", "Adopt existing users")
            .hint("Takes over users and groups at the target that have matching names."),
        field(Provisioning, "scim_deletes", "Delete at the target").hint(
            "Deletes a user at the target once the user can no longer be restored here. Otherwise the user stays \
             deactivated.",
        ),
        field(Provisioning, "scim_user_name", "SCIM username"),
        field(Provisioning, "scim_lacks", "Unsupported SCIM features")
            .hint("Quorid never tries to use these features. One per line."),
        field(Provisioning, "scim_brakes_creation", "Hold mass creation")
            .hint("Applies the deletion threshold to new users too."),
        field(Provisioning, "scim_token_address", "SCIM token URL")
            .hint("OAuth endpoint that issues access tokens for the target."),
        field(Provisioning, "scim_client_id", "SCIM client ID"),
        field(Provisioning, "scim_scope", "SCIM scopes"),
        field(Provisioning, "webhook_address", "Webhook URL"),
        field(Provisioning, "webhook_events", "Webhook events")
            .hint("Event types that the webhook also receives, such as login. One per line."),
        field(Provider, "provider_issuer", "Issuer URL"),
        field(Provider, "provider_preset", "Preset"),
        field(Provider, "provider_client_id", "Client ID"),
        field(Provider, "provider_scope", "Scopes"),
        field(Provider, "provider_admits", "Required claims")
            .hint("One per line, for example hd=example.org."),
        field(Provider, "provider_creates", "Create users")
            .hint("Admitted users get an account at their first login."),
        field(Provider, "provider_links_by", "Link by claim").hint(
            "A claim whose value matches the external IDs from a SCIM client, such as oid=provisioning.",
        ),
        field(Provider, "provider_trusted_amr", "Trusted MFA methods")
            .hint("Values of the amr claim that count as MFA, one per line."),
        field(Provider, "provider_keys", "Signing keys")
            .hint("A JSON Web Key Set that replaces discovery, for workloads."),
        field(Provider, "provider_quirk", "Quirks"),
        field(
            Provider,
            "provider_allows_local_logins",
            "Allow local logins",
        )
        .hint("This provider's users can also have a password or a passkey."),
        field(Provider, "provider_allows_guests", "Allow guests")
            .hint("Admits the guests of an Entra ID tenant."),
        field(Provider, "provider_confirms_names", "Trust usernames")
            .hint("Users that this provider creates do not need their usernames confirmed."),
        field(Migration, "former_subject", "Former subject")
            .hint("The user's ID at the previous identity server."),
        field(Migration, "token_format", "Token format"),
        field(
            Migration,
            "introspects_own_audience",
            "Introspects only its own audience",
        ),
        field(Migration, "role_filter", "Role filter")
            .hint("Shared roles that appear in this app's tokens, one per line. Enter * for all \
                shared roles."),
        field(Migration, "fixed_role", "Fixed roles")
            .hint("Shared roles that every user has in this app, one per line."),
        field(Migration, "default_scope", "Default scopes"),
        field(Migration, "optional_scope", "Optional scopes"),
        field(Migration, "token_audience", "Token audiences"),
        field(Migration, "redirect_pattern", "Redirect URI patterns").hint(
            "A pattern does not allow any URI by itself. When a requested URI is denied but \
             matches a pattern, it is listed for approval.",
        ),
        field(Migration, "logout_pattern", "Logout URI patterns"),
        field(Migration, "pkce_optional", "PKCE optional")
            .hint("Allows logins without PKCE, even for a public client."),
        field(
            Migration,
            "offline_token_lifetime",
            "Offline token lifetime",
        )
        .hint("Replaces the refresh token lifetime for logins with offline_access."),
        field(Migration, "machine_subject", "Machine subject"),
        field(Migration, "shared_role", "Shared role")
            .hint("A role for the group's members. Any client can see this role in tokens."),
        field(Migration, "group_path", "Group path")
            .hint("The group's path at the previous identity server."),
        field(Other, "external_id", "External ID")
            .hint("IDs in other systems, such as okta:00u1a2b3. One per line."),
    ]
};

const fn field(section: Section, name: &'static str, label: &'static str) -> Field {
    Field {
        name,
        section,
        label,
        hint: "",
    }
}

impl Field {
    const fn hint(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Schema;

    #[test]
    fn each_field_is_the_only_one_of_an_attribute() {
        let rows = Schema::builtin().rows().iter();
        assert_eq!(
            rows.filter_map(SchemaAttribute::field).count(),
            FIELDS.len()
        );
    }

    #[test]
    fn only_the_bookkeeping_of_servers_and_imports_is_internal() {
        let rows = Schema::builtin().rows().iter();
        let internal = rows.filter(|row| row.form_position().is_none());
        assert_eq!(
            internal.map(|row| &*row.name).collect::<Vec<_>>(),
            [
                "second_factors",
                "provider_link",
                "managed_by",
                "migrated_state",
                "tried_redirect_uri",
                "tried_logout_uri",
                "source_id",
                "migrated_values",
                "dormancy_deadline",
                "holds",
                "password_source",
                "source_password_time",
                "login_alias",
                "source_attributes",
                "source_revocations"
            ]
        );
    }
}
