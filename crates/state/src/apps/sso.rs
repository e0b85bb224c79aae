//! Tables of single sign-on: its configuration, and pending back-channel logouts.
//!
//! The configuration also contains the [`Site`] settings, so their email and backup types are
//! converted here too.

use prost::Message as _;
use quorid_directory::{
    BackchannelLogout, BackupSchedule, Bucket, BucketRole, FormerHost, LoginPageAppearance,
    NoticeSubject, ObjectId, Revision, Site, SiteEmail, SiteText, SsoConfiguration, SsoSigningKey,
    Time, TokenId,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateTable, StateTableReader, TableKeyValueTypes, TableWriteBatch,
};

use crate::{
    authentication::token,
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_struct},
    field::object_id,
    proto,
    scan::first_rows,
    table,
};

/// Configuration of single sign-on. It has one row at most. Key: `configuration`. Value:
/// `SsoConfiguration`.
pub(crate) const TABLE: StateTable = StateTable {
    shape: TableKeyValueTypes::TextToBytes,
    ..table(19, "sso", check_configuration)
};

/// Pending back-channel logouts, called notices here, which tell apps that a session has ended.
/// Key: session (token id, 8 bytes) and app (16 bytes). Value: `LogoutNotice`.
pub(crate) const NOTICES: StateTable = table(20, "logout_notices", |_, key, value| {
    decode_notice(key, value).map(drop)
});

const KEY: &[u8] = b"configuration";
const READING: &str = "reading the single sign-on configuration";

fn check_configuration(_: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    if key != KEY {
        let why = "the table has an unexpected row";
        return Err(Fault::new(READING, why));
    }
    decode(value).map(drop)
}

pub(crate) fn configuration(
    rows: &impl StateTableReader,
) -> Result<Option<SsoConfiguration>, Fault> {
    rows.get(&TABLE, KEY, decode)
}

/// The field `version` of `proto::SsoConfiguration` alone, with the same tag. Decoding a stored
/// configuration as this message skips all other fields.
#[derive(prost::Message)]
struct Version {
    #[prost(uint64, tag = "4")]
    version: u64,
}

/// Version of the configuration. Each request of single sign-on reads it, so keys and images are
/// not decoded.
pub(crate) fn version(rows: &impl StateTableReader) -> Result<Option<Revision>, Fault> {
    rows.get(&TABLE, KEY, |value| {
        Ok(Revision(Version::decode(value).or_fault(READING)?.version))
    })
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, sso: &SsoConfiguration) -> Result<(), Fault> {
    batch.insert(&TABLE, KEY, &encode_as::<proto::SsoConfiguration>(sso))
}

/// Table key of the back-channel logout for this session and app.
pub(crate) fn notice_key(session: &TokenId, app: &ObjectId) -> Vec<u8> {
    [session.as_bytes().as_slice(), app.as_bytes()].concat()
}

/// Splits the table key of a back-channel logout into the session id and the app id.
fn session_and_app(key: &[u8]) -> Result<(TokenId, ObjectId), Fault> {
    let (session, app) = key.split_at_checked(8).unwrap_or_default();
    Ok((token::token_id(session)?, object_id(app)?))
}

pub(crate) fn find_notice(
    rows: &impl StateTableReader,
    session: &TokenId,
    app: &ObjectId,
) -> Result<Option<BackchannelLogout>, Fault> {
    let key = notice_key(session, app);
    rows.get(&NOTICES, &key, |value| decode_notice(&key, value))
}

fn decode_notice(key: &[u8], value: &[u8]) -> Result<BackchannelLogout, Fault> {
    let (session, app) = session_and_app(key)?;
    let message = proto::LogoutNotice::decode(value).or_fault(READING)?;
    Ok(BackchannelLogout {
        session,
        app,
        account: object_id(&message.account)?,
        ended_at: Time(message.since_ms),
        // The stored subject is absent below feature level 14, and empty if the app got several
        // subjects in the session.
        subject: match message.subject {
            None => NoticeSubject::Unrecorded,
            Some(subject) if subject.is_empty() => NoticeSubject::Several,
            Some(subject) => NoticeSubject::Known(subject),
        },
    })
}

pub(crate) fn put_notice(
    batch: &mut TableWriteBatch<'_>,
    notice: &BackchannelLogout,
) -> Result<(), Fault> {
    let value = proto::LogoutNotice {
        account: notice.account.as_bytes().to_vec(),
        since_ms: notice.ended_at.0,
        subject: match &notice.subject {
            NoticeSubject::Unrecorded => None,
            NoticeSubject::Several => Some(String::new()),
            NoticeSubject::Known(subject) => Some(subject.clone()),
        },
    };
    let key = notice_key(&notice.session, &notice.app);
    batch.insert(&NOTICES, &key, &value.encode_to_vec())
}

/// Up to `limit` back-channel logouts that were not delivered to their apps yet.
pub(crate) fn notices(
    rows: &impl StateTableReader,
    after: Option<(TokenId, ObjectId)>,
    limit: usize,
) -> Result<Vec<BackchannelLogout>, Fault> {
    let after = after.map(|(session, app)| notice_key(&session, &app));
    first_rows(rows, &NOTICES, after.as_deref(), limit, decode_notice)
}

pub(crate) fn decode(value: &[u8]) -> Result<SsoConfiguration, Fault> {
    load(proto::SsoConfiguration::decode(value).or_fault(READING)?)
}

impl ProtobufFieldCodec<proto::SsoConfiguration> for SsoConfiguration {
    fn store(&self) -> proto::SsoConfiguration {
        let icon = |(app, image): (&ObjectId, &Vec<u8>)| proto::AppIcon {
            app: app.as_bytes().to_vec(),
            image: image.clone(),
        };
        let text = |(text, value): (&SiteText, &String)| proto::SiteText {
            name: text.as_str().to_owned(),
            value: value.clone(),
        };
        proto::SsoConfiguration {
            issuer: self.issuer.store(),
            secret: self.secret.to_vec(),
            earlier_secrets: self.earlier_secrets.store(),
            keys: self.keys.store(),
            saml_keys: self.saml_keys.store(),
            version: self.version.store(),
            name: self.appearance.name.store(),
            color: self.appearance.color.store(),
            logo: self.appearance.logo.store(),
            app_icons: self.appearance.app_icons.iter().map(icon).collect(),
            site: (self.site != Site::default()).then(|| self.site.store()),
            dark_logo: self.appearance.dark_logo.store(),
            texts: self.appearance.texts.iter().map(text).collect(),
        }
    }

    fn load(message: proto::SsoConfiguration) -> Result<Self, Fault> {
        let icons = message.app_icons.into_iter();
        let icons = icons.map(|icon| Ok((object_id(&icon.app)?, icon.image)));
        let texts = message.texts.into_iter().map(|text| {
            let unknown = || Fault::new(READING, "a text has an unknown name");
            Ok((
                SiteText::from_name(&text.name).ok_or_else(unknown)?,
                text.value,
            ))
        });
        Ok(Self {
            site: message.site.map(load).transpose()?.unwrap_or_default(),
            issuer: message.issuer,
            saml_keys: load(message.saml_keys)?,
            secret: message.secret.as_slice().try_into().or_fault(READING)?,
            earlier_secrets: message.earlier_secrets,
            keys: load(message.keys)?,
            version: load(message.version)?,
            appearance: LoginPageAppearance {
                name: message.name,
                color: message.color,
                logo: message.logo,
                dark_logo: message.dark_logo,
                texts: texts.collect::<Result<_, Fault>>()?,
                app_icons: icons.collect::<Result<_, Fault>>()?,
            },
        })
    }
}

stored_struct! {
    SsoSigningKey as SsoSigningKey {
        algorithm, public as public_key, private as private_key,
        published as published_ms, signs_from as signs_from_ms, replaced as replaced_ms,
    }
}

stored_struct! { Site as Site { mail, backups, backup_due, former_hosts } }
stored_struct! {
    SiteEmail as SiteMail { server, from, tls, user, token_address, client_id, scope, invitations_per_minute, secret }
}
stored_struct! { BackupSchedule as BackupSchedule, required as "schedule of backups" { recipients, every_minutes, keep, bucket } }
stored_struct! { Bucket as Bucket { url, region, access_key, secret, role, is_virtual_hosted } }
stored_struct! { FormerHost as FormerHost { host, until as until_ms } }

stored! {
    // A missing role is stored as an empty text.
    Option<BucketRole> as String:
        |role| role.map_or("", BucketRole::as_str).to_owned(),
        |name| (!name.is_empty())
            .then(|| BucketRole::from_name(&name).ok_or_else(|| Fault::new(READING, "a bucket has an unknown role")))
            .transpose();
    Box<SsoConfiguration> as proto::SsoConfiguration: |sso| SsoConfiguration::store(sso), |field| Ok(Self::new(load(field)?));
}

// A command names a back-channel logout by its table key: the session and the app.
stored! { (TokenId, ObjectId) as Vec<u8>: |ids| notice_key(&ids.0, &ids.1), |key| session_and_app(&key); }
