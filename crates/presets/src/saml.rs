//! Services that log users in by SAML. Each preset follows the service's documentation, and was not
//! tested against it.

/// The URLs and attributes of a service. `{tenant}` stands for the organisation's account there.
#[derive(Debug, PartialEq, Eq)]
pub struct SamlPreset {
    /// Value of `--preset`.
    pub name: &'static str,
    /// Name that users see.
    pub title: &'static str,
    /// Meaning of the tenant at this service.
    pub tenant: &'static str,
    /// The service's entity id.
    pub entity_id: &'static str,
    /// Its ACS URL.
    pub consumer: &'static str,
    /// Values of `saml_attribute`.
    pub attributes: &'static [&'static str],
    /// Set-up instructions for the service.
    pub steps: &'static str,
}

/// All presets for SAML.
pub const SAML_PRESETS: &[SamlPreset] = &[
    SamlPreset {
        name: "aws",
        title: "AWS",
        tenant: "the 12-digit AWS account ID",
        entity_id: "urn:amazon:webservices",
        consumer: "https://signin.aws.amazon.com/saml",
        attributes: &[
            "https://aws.amazon.com/SAML/Attributes/Role=arn:aws:iam::{tenant}:role/{roles},arn:aws:iam::{tenant}:saml-provider/quorid",
            "https://aws.amazon.com/SAML/Attributes/RoleSessionName={preferred_username}",
        ],
        steps: "In IAM, create a SAML identity provider named quorid from the metadata, then \
            create roles that trust it. To let a group use an IAM role, grant it to the group as \
            an app role (CLI: --role ROLE=GROUP). For IAM Identity Center, skip this preset: add a \
            SAML app from its metadata, with the email address as the subject (CLI: --metadata and \
            --subject mail).",
    },
    SamlPreset {
        name: "github",
        title: "GitHub",
        tenant: "the name of the GitHub organization",
        entity_id: "https://github.com/orgs/{tenant}",
        consumer: "https://github.com/orgs/{tenant}/saml/consume",
        attributes: &["full_name={name}", "emails={email}"],
        steps: "Enable SAML in the organization's settings, and enter Quorid's login URL, entity \
            ID (as the issuer) and certificate.",
    },
    SamlPreset {
        name: "sentry",
        title: "Sentry",
        tenant: "the organization slug on sentry.io",
        entity_id: "https://sentry.io/saml/metadata/{tenant}/",
        consumer: "https://sentry.io/saml/acs/{tenant}/",
        attributes: &[
            "id={sub}",
            "email={email}",
            "first_name={given_name}",
            "last_name={family_name}",
        ],
        steps: "Add the metadata to Sentry's SAML2 provider, and map the attributes id, email, first_name and \
            last_name.",
    },
];

impl SamlPreset {
    /// Whether a text can be a tenant of this service.
    #[must_use]
    pub fn is_tenant(&self, text: &str) -> bool {
        let is_number = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
        crate::is_plain_name(text) && (self.name != "aws" || is_number)
    }

    /// Finds a preset by its name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        SAML_PRESETS.iter().find(|preset| preset.name == name)
    }
}
