//! Encodes and decodes second factors, for the table of tokens and for commands.

use quorid_directory::{
    FactorCredential, FirstPasskey, Import, ImportedAccount, ImportedCredentials, LoginMethod,
    NewSecondFactor, ProviderLogin, SecondFactorKind, SecondFactorLogin, SecondFactorProof,
    TokenPurpose,
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    codec::{
        ProtobufFieldCodec, load, load_required, stored, stored_oneof, stored_struct,
        stored_variants,
    },
    field::missing,
    proto,
};

const READING: &str = "reading a stored MFA method";

stored_variants! {
    LoginMethod as LoginMethod, READING {
        Password => Password,
        RememberedDevice => RememberedDevice,
        PasswordAndPasskey => PasswordAnd(SecondFactorKind::Passkey),
        PasswordAndTotp => PasswordAnd(SecondFactorKind::Totp),
        PasswordAndRecoveryCode => PasswordAnd(SecondFactorKind::RecoveryCode),
        Passkey => Passkey,
        Provider => Provider(ProviderLogin { is_fresh: false, is_trusted: false }),
        TrustedProvider => Provider(ProviderLogin { is_fresh: false, is_trusted: true }),
        FreshProvider => Provider(ProviderLogin { is_fresh: true, is_trusted: false }),
        FreshTrustedProvider => Provider(ProviderLogin { is_fresh: true, is_trusted: true }),
        ProviderOnRememberedDevice => ProviderOnRememberedDevice,
        ProviderAndPasskey => ProviderAnd(SecondFactorKind::Passkey),
        ProviderAndTotp => ProviderAnd(SecondFactorKind::Totp),
        ProviderAndRecoveryCode => ProviderAnd(SecondFactorKind::RecoveryCode),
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
        |credential| Some(credential.store()), |field| load(field.unwrap_or_default());
    // The kind of a second factor is stored as the purpose of its token.
    SecondFactorKind as i32:
        |kind| TokenPurpose::SecondFactor(*kind).store(),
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
            session: load_required(message.session, "log_in.session")?,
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
            passkey: load_required(message.passkey, "first_passkey.passkey")?,
            session: load_required(message.session, "first_passkey.session")?,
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
