//! Encodes and decodes second factors, for the table of tokens and for commands.

use quorid_directory::{
    FactorCredential, FirstPasskey, Import, ImportedAccount, ImportedCredentials, LoginMethod,
    NewSecondFactor, ProviderLogin, SecondFactorKind, SecondFactorLogin, SecondFactorProof,
    TokenPurpose,
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    codec::{ProtobufFieldCodec, load, stored, stored_oneof, stored_struct},
    field::missing,
    proto,
};

const READING: &str = "reading a stored MFA method";

impl ProtobufFieldCodec<i32> for LoginMethod {
    fn store(&self) -> i32 {
        use SecondFactorKind::{Passkey, RecoveryCode, Totp};
        i32::from(match self {
            Self::Password => proto::LoginMethod::Password,
            Self::RememberedDevice => proto::LoginMethod::RememberedDevice,
            Self::PasswordAnd(Passkey) => proto::LoginMethod::PasswordAndPasskey,
            Self::PasswordAnd(Totp) => proto::LoginMethod::PasswordAndTotp,
            Self::PasswordAnd(RecoveryCode) => proto::LoginMethod::PasswordAndRecoveryCode,
            Self::Passkey => proto::LoginMethod::Passkey,
            Self::Provider(it) => match (it.is_fresh, it.is_trusted) {
                (false, false) => proto::LoginMethod::Provider,
                (false, true) => proto::LoginMethod::TrustedProvider,
                (true, false) => proto::LoginMethod::FreshProvider,
                (true, true) => proto::LoginMethod::FreshTrustedProvider,
            },
            Self::ProviderOnRememberedDevice => proto::LoginMethod::ProviderOnRememberedDevice,
            Self::ProviderAnd(Passkey) => proto::LoginMethod::ProviderAndPasskey,
            Self::ProviderAnd(Totp) => proto::LoginMethod::ProviderAndTotp,
            Self::ProviderAnd(RecoveryCode) => proto::LoginMethod::ProviderAndRecoveryCode,
        })
    }

    fn load(number: i32) -> Result<Self, Fault> {
        use SecondFactorKind::{Passkey, RecoveryCode, Totp};
        let by_provider = |is_fresh, is_trusted| {
            Self::Provider(ProviderLogin {
                is_fresh,
                is_trusted,
            })
        };
        let method = proto::LoginMethod::try_from(number).or_fault(READING)?;
        Ok(match method {
            proto::LoginMethod::Password => Self::Password,
            proto::LoginMethod::RememberedDevice => Self::RememberedDevice,
            proto::LoginMethod::PasswordAndPasskey => Self::PasswordAnd(Passkey),
            proto::LoginMethod::PasswordAndTotp => Self::PasswordAnd(Totp),
            proto::LoginMethod::PasswordAndRecoveryCode => Self::PasswordAnd(RecoveryCode),
            proto::LoginMethod::Passkey => Self::Passkey,
            proto::LoginMethod::Provider => by_provider(false, false),
            proto::LoginMethod::TrustedProvider => by_provider(false, true),
            proto::LoginMethod::FreshProvider => by_provider(true, false),
            proto::LoginMethod::FreshTrustedProvider => by_provider(true, true),
            proto::LoginMethod::ProviderOnRememberedDevice => Self::ProviderOnRememberedDevice,
            proto::LoginMethod::ProviderAndPasskey => Self::ProviderAnd(Passkey),
            proto::LoginMethod::ProviderAndTotp => Self::ProviderAnd(Totp),
            proto::LoginMethod::ProviderAndRecoveryCode => Self::ProviderAnd(RecoveryCode),
        })
    }
}

impl ProtobufFieldCodec<proto::FactorCredential> for FactorCredential {
    fn store(&self) -> proto::FactorCredential {
        proto::FactorCredential {
            verifier: self.verifier.store(),
            next_step: self.next_step,
            sign_count: self.sign_count,
            synced: self.is_synced,
            wrong_codes: self.wrong_codes,
            locked_until_ms: self.locked_until.store(),
            unconfirmed: self.is_unconfirmed,
        }
    }

    fn load(message: proto::FactorCredential) -> Result<Self, Fault> {
        if message.verifier.len() > Self::VERIFIER_BYTES_MAX {
            return Err(Fault::new(READING, "its key is too long"));
        }
        Ok(Self {
            verifier: message.verifier,
            next_step: message.next_step,
            sign_count: message.sign_count,
            is_synced: message.synced,
            wrong_codes: message.wrong_codes,
            locked_until: load(message.locked_until_ms)?,
            is_unconfirmed: message.unconfirmed,
        })
    }
}

stored_struct! { NewSecondFactor as NewFactor { kind as purpose, id, label, digest, credential } }

stored! {
    FactorCredential as Option<proto::FactorCredential>:
        |it| Some(it.store()), |field| load(field.unwrap_or_default());
    // The kind of a second factor is stored as the purpose of its token.
    SecondFactorKind as i32:
        |it| TokenPurpose::SecondFactor(*it).store(),
        |field| {
            let TokenPurpose::SecondFactor(kind) = load(field)? else {
                return Err(missing("factor.purpose"));
            };
            Ok(kind)
        };
}

impl ProtobufFieldCodec<proto::LogIn> for Box<SecondFactorLogin> {
    fn store(&self) -> proto::LogIn {
        proto::LogIn {
            account: self.account.store(),
            factor: self.proof.token.store(),
            step: self.proof.step,
            sign_count: self.proof.sign_count,
            session: Some(self.session.store()),
            device: self.device.store(),
            confirms: self.confirms,
            link: self.link.store(),
        }
    }

    fn load(message: proto::LogIn) -> Result<Self, Fault> {
        Ok(Box::new(SecondFactorLogin {
            account: load(message.account)?,
            proof: SecondFactorProof {
                token: load(message.factor)?,
                step: message.step,
                sign_count: message.sign_count,
            },
            session: load(message.session.ok_or_else(|| missing("log_in.session"))?)?,
            device: load(message.device)?,
            confirms: message.confirms,
            link: load(message.link)?,
        }))
    }
}

impl ProtobufFieldCodec<proto::FirstPasskey> for Box<FirstPasskey> {
    fn store(&self) -> proto::FirstPasskey {
        proto::FirstPasskey {
            edits: self.edits.store(),
            passkey: Some(self.passkey.store()),
            session: Some(self.session.store()),
        }
    }

    fn load(message: proto::FirstPasskey) -> Result<Self, Fault> {
        Ok(Box::new(FirstPasskey {
            edits: load(message.edits)?,
            passkey: load(
                message
                    .passkey
                    .ok_or_else(|| missing("first_passkey.passkey"))?,
            )?,
            session: load(
                message
                    .session
                    .ok_or_else(|| missing("first_passkey.session"))?,
            )?,
        }))
    }
}

stored_oneof! {
    ImportedAccount as import::Account, required as "import.account" {
        New { id, edits, verifier } => New(proto::ImportedPerson { id, edits, verifier }),
        Existing(account) => Existing(account),
    }
}

impl ProtobufFieldCodec<proto::Import> for Box<Import> {
    fn store(&self) -> proto::Import {
        proto::Import {
            account: self.account.store(),
            factors: self.credentials.factors.store(),
            links: self.credentials.links.store(),
            unlinked: self.credentials.unlinked.store(),
        }
    }

    fn load(message: proto::Import) -> Result<Self, Fault> {
        Ok(Box::new(Import {
            account: load(message.account)?,
            credentials: ImportedCredentials {
                factors: load(message.factors)?,
                links: load(message.links)?,
                unlinked: load(message.unlinked)?,
            },
        }))
    }
}
