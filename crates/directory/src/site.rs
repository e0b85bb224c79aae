//! Settings that apply to all servers: email, scheduled backups, certificates, and the site's own
//! texts.
//!
//! The *site* is this installation as a whole. All its settings but the certificates are stored in
//! the configuration of single sign-on, and the cluster secret encrypts the secrets among them.
//!
//! A server tests new settings before it stores them, and reads the current ones at each use.
//! docs/decisions/backups.md has the reasons.
//!
//! **Invariant:** a server's configuration file overrides the site's settings, which override the
//! file's `fallback` table.

pub(crate) mod acme;
pub(crate) mod certificates;
pub(crate) mod color;
pub(crate) mod settings;

use strum::IntoStaticStr;

use crate::model::{Revision, Time};

/// Email, backups and former names of a site. A server's configuration file overrides email and
/// backups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Site {
    /// The SMTP server; `None` if the site has none.
    pub mail: Option<SiteEmail>,
    /// The schedule of backups.
    pub backups: BackupSchedule,
    /// A backup of an earlier revision is outdated, regardless of its age.
    pub backup_due: Option<Revision>,
    /// The earlier host names of the OIDC issuer URL, the oldest first. At most
    /// [`FORMER_HOSTS_MAX`](Self::FORMER_HOSTS_MAX).
    pub former_hosts: Vec<FormerHost>,
}

/// An SMTP server, and its credentials.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SiteEmail {
    /// `host:port`.
    pub server: String,
    /// Sender of emails.
    pub from: String,
    /// `starttls`, `implicit` or `none`.
    pub tls: String,
    /// Username at the SMTP server; empty if it needs no login.
    pub user: String,
    /// Token endpoint for a login by XOAUTH2; empty for a login by password.
    pub token_address: String,
    /// Client id at the token endpoint.
    pub client_id: String,
    /// Scopes to ask the token endpoint for.
    pub scope: String,
    /// Rate limit for invitation emails; 0 for the default.
    pub invitations_per_minute: u32,
    /// Password or client secret, encrypted with the cluster secret.
    pub secret: Vec<u8>,
}

/// When backups are made, for whom, and in which bucket. Directories are settings of each server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BackupSchedule {
    /// The `age` public keys to which backups are encrypted.
    pub recipients: Vec<String>,
    /// Interval between backups; 0 for the default.
    pub every_minutes: u32,
    /// Number of backups that each destination keeps; 0 for the default.
    pub keep: u32,
    /// The bucket to which the leader sends backups.
    pub bucket: Option<Bucket>,
}

/// An S3 bucket, and the key for it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Bucket {
    /// Endpoint, bucket and folder, such as `https://s3.example.org/backups/quorid`.
    pub url: String,
    /// Region in signatures.
    pub region: String,
    /// Id of the access key.
    pub access_key: String,
    /// Secret of the access key, encrypted with the cluster secret.
    pub secret: Vec<u8>,
    /// The source of temporary credentials, which replace the access key.
    pub role: Option<BucketRole>,
    /// Whether the URL's host names the bucket, so that its whole path is the folder.
    pub is_virtual_hosted: bool,
}

/// An IAM role that the server's environment provides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum BucketRole {
    /// The role of the EC2 instance.
    Instance,
    /// A role that is assumed with a token file, as on Kubernetes.
    WebIdentity,
}

impl BucketRole {
    /// All roles.
    pub const ALL: [Self; 2] = [Self::Instance, Self::WebIdentity];

    /// Name in the API and in files.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Finds a role by its name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

/// A host that the issuer had. Passkeys work only at the host where they were made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerHost {
    /// The host name.
    pub host: String,
    /// Time at which the next one replaced it.
    pub until: Time,
}

impl Site {
    /// Maximum number of former hosts.
    pub const FORMER_HOSTS_MAX: usize = 32;

    /// The host that the issuer had at a time; `None` if it is the current one.
    pub fn former_host_at(&self, time: Time) -> Option<&str> {
        let mut hosts = self.former_hosts.iter();
        hosts
            .find(|former| time < former.until)
            .map(|former| former.host.as_str())
    }

    /// The time at which the issuer first had its current `host`, even if it had others in between;
    /// `Time(0)` if no earlier host is known.
    pub fn host_start(&self, host: &str) -> Time {
        let hosts = self.former_hosts.iter();
        let earlier = hosts.take_while(|former| former.host != host).last();
        earlier.map_or(Time(0), |former| former.until)
    }

    /// Records that the issuer no longer uses `host`.
    pub fn retire_host(&mut self, host: &str, now: Time) {
        if self.former_hosts.len() == Self::FORMER_HOSTS_MAX {
            self.former_hosts.remove(0);
        }
        self.former_hosts.push(FormerHost {
            host: host.to_owned(),
            until: now,
        });
    }

    /// Names the settings that differ from earlier ones, for the history.
    pub(crate) fn changed_since(&self, before: &Self) -> Vec<String> {
        let parts = [
            ("mail", self.mail != before.mail),
            ("backups", self.backups != before.backups),
        ];
        let changed = parts.into_iter().filter(|(_, differs)| *differs);
        changed.map(|(name, _)| name.to_owned()).collect()
    }
}

impl BackupSchedule {
    /// Default interval: a day.
    pub const EVERY_MINUTES: u32 = 24 * 60;
    /// Longest interval.
    pub const EVERY_MINUTES_MAX: u32 = 366 * 24 * 60;
    /// Default number of kept backups.
    pub const KEEP: u32 = 7;
    /// Highest number of kept backups.
    pub const KEEP_MAX: u32 = 100_000;
}

/// A text of the site's own, for pages or emails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum SiteText {
    /// Where users get help: an email address, a URL or a line of text.
    HelpContact,
    /// URL of the privacy policy.
    PrivacyUrl,
    /// URL of the terms of use.
    TermsUrl,
    /// URL of the legal notice.
    ImprintUrl,
    /// A paragraph in invitations.
    InvitationText,
}

impl SiteText {
    /// All texts.
    pub const ALL: [Self; 5] = [
        Self::HelpContact,
        Self::PrivacyUrl,
        Self::TermsUrl,
        Self::ImprintUrl,
        Self::InvitationText,
    ];

    /// Name in the API and in files.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Finds a text by its name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|text| text.as_str() == name)
    }

    /// Maximum length in bytes.
    pub fn bytes_max(self) -> usize {
        match self {
            Self::HelpContact | Self::PrivacyUrl | Self::TermsUrl | Self::ImprintUrl => 512,
            Self::InvitationText => 2_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_belongs_to_the_host_that_the_issuer_had_then() {
        let mut site = Site::default();
        site.retire_host("a.example", Time(10));
        site.retire_host("b.example", Time(20));
        let hosts = [9, 10, 19, 20].map(|time| site.former_host_at(Time(time)));
        let [a, b] = [Some("a.example"), Some("b.example")];
        assert_eq!(hosts, [a, b, b, None]);
    }
}
