//! Encodes and decodes the commands that concern upstream identity providers. There is no table:
//! the *link* between a user and their identity at a provider is an attribute, and the secret of a
//! provider is a token.

use quorid_directory::{
    FactorCredential, ProviderLogin,
    providers::{Link, Refusal, Step},
};
use quorid_storage::Fault;

use super::{
    codec::{ProtobufFieldCodec, load, load_required, stored, stored_oneof},
    field::missing,
    proto,
};

stored_oneof! {
    Step as provider_step::Step, required as "provider.step" {
        SetSecret { provider, token, secret, issuer } =>
            SetSecret(proto::ProviderSecret { provider, token, secret, issuer }),
        Link(link) => Link(link),
        Revoke(link) => Revoke(link),
        Adopt { link, external_id } => Adopt(proto::ProviderAdoption { link, external_id }),
        Create { link, id, edits } => Create(proto::ProviderCreation { link, id, edits }),
        Follow { link, group, is_member } => Follow(proto::ProviderMembership { link, group, is_member }),
        Unlink { account, provider } => Unlink(proto::Unlink { account, provider }),
    }
    store {
        Self::LogIn { link, account, session, login } => Stored::LogIn(proto::ProviderLogin {
            link: link.store(),
            account: account.store(),
            session: Some(session.store()),
            is_trusted: login.is_trusted,
            is_fresh: login.is_fresh,
        }),
    }
    load {
        Stored::LogIn(stored) => Self::LogIn {
            link: load(stored.link)?,
            account: load(stored.account)?,
            session: load_required(stored.session, "provider.session")?,
            login: ProviderLogin { is_fresh: stored.is_fresh, is_trusted: stored.is_trusted },
        },
    }
}

stored_oneof! {
    Refusal as provider_refusal::Reason, required as "rejection.provider" {
        ProviderInactive => ProviderOff(proto::Nothing {}),
        NotLinked => NotLinked(proto::Nothing {}),
        AccountInactive => AccountOff(proto::Nothing {}),
        AlreadyLinked => LinkedOtherwise(proto::Nothing {}),
        NotAllowed => NotAllowed(proto::Nothing {}),
        Privileged => Privileged(proto::Nothing {}),
        LastLoginMethod => LastWayIn(proto::Nothing {}),
        Bound => Bound(proto::Nothing {}),
        UnconfirmedName => UnconfirmedName(proto::Nothing {}),
    }
}

stored! {
    Link as String: |link| link.to_string(), |field| Self::parse(&field).ok_or_else(|| missing("provider.link"));
    Refusal as proto::ProviderRefusal: |refusal| proto::ProviderRefusal { reason: refusal.store() }, |field| load(field.reason);
    Box<Step> as proto::ProviderStep:
        |boxed| proto::ProviderStep { step: (**boxed).store() },
        |field| {
            let step = load(field.step)?;
            if matches!(&step, Step::SetSecret { secret, .. } if secret.len() > FactorCredential::VERIFIER_BYTES_MAX) {
                return Err(Fault::new("reading a provider's secret", "it is too long"));
            }
            Ok(Box::new(step))
        };
}
