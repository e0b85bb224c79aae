//! Logins in a browser: by password, by password and second factor, or by a passkey alone.
//!
//! A login with a second factor takes three calls. [`Factors::begin_session`] checks the password,
//! and returns an encrypted proof of that. With this proof, [`Factors::second_factor_prompt`] lists
//! the user's factors, and [`Factors::finish_login`] verifies one and begins the session. An
//! identity provider can replace the first call; see `provider.rs`.

use quorid_directory::{
    AccountToken, DirectoryObject, DirectorySetting, LoginRequirement, NewTokenSpec, ObjectId,
    ObjectSelector, ObjectView as _, Operation, PresentedToken, Principal, Rejection,
    SecondFactorKind, SecondFactorLogin, SecondFactorProof, StateView as _, TokenId, TokenLabel,
    TokenPurpose, TokenScope, has_second_factor, providers::Link,
};
use quorid_factors::{PasskeyAssertion, PasskeyChallenge, RecoveryCode, TotpSeed, is_totp_code};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::{
    Factors, SecondFactorError, enrolment::TOTP_SEED, import::passkey_owner,
    sealed::SecondFactorStep,
};
use crate::{Caller, LoginFailure, LoginWay, ReadConsistency, ServiceError};

/// Minimum session length for offering to stay logged in, in ms. A shorter session would expire
/// overnight anyway.
const STAY_MIN_MS: u64 = 24 * 60 * 60 * 1_000;
/// The `step` in the proof of a recovery code or a remembered device, which have none.
const NO_STEP: u64 = 0;

/// Properties of the browser in which a user logs in.
#[derive(Debug, Default)]
pub struct BrowserStateAtLogin {
    /// Name of the browser and its operating system, for the lists of sessions and remembered
    /// devices.
    pub label: TokenLabel,
    /// Session that the browser has already. A login of the same account continues it.
    pub session: Option<PresentedToken>,
    /// Tokens in the browser's cookies that may replace the second factor.
    pub devices: Vec<PresentedToken>,
    /// Whether the browser gets a token that replaces the second factor at later logins.
    pub remembers_device: bool,
    /// Whether the user wants to keep the session when the browser is closed.
    pub stays_logged_in: bool,
    /// Proof that the browser has used a password reset link; empty if it has none. With it, a
    /// login confirms the user's second factors.
    pub receipt: String,
}

/// Outcome of a browser login after the password, or an identity provider, has verified the user.
#[derive(Debug)]
pub enum PasswordLoginOutcome {
    /// The login is complete.
    LoggedIn(NewBrowserSession),
    /// The account has a second factor. The text proves the correct password at the next step, for
    /// ten minutes.
    SecondFactorNeeded(String),
}

/// Tokens that a browser gets at a login.
#[derive(Debug)]
pub struct NewBrowserSession {
    /// Id of the account that has logged in.
    pub account: ObjectId,
    /// Text of the session's token.
    pub token: Zeroizing<String>,
    /// Lifetime of the session's cookie in ms; `None` if it ends with the browser.
    pub persistent_cookie_lifetime_ms: Option<u64>,
    /// Text of the token of a remembered device, and its lifetime in ms.
    pub device: Option<(Zeroizing<String>, u64)>,
}

/// Request to a browser to use or create a passkey.
#[derive(Debug)]
pub struct PasskeyPrompt {
    /// Options for the browser's WebAuthn call, as JSON.
    pub options: String,
    /// Encrypted challenge, which the browser returns with its response.
    pub challenge: String,
}

/// Second factors that the login page offers to a user whose password was right.
#[derive(Debug)]
pub struct SecondFactorPrompt {
    /// Whether the user has an authenticator app.
    pub has_totp: bool,
    /// Whether the user has an unused recovery code.
    pub has_recovery_codes: bool,
    /// Request for one of the user's passkeys; `None` if the user has none.
    pub passkey: Option<PasskeyPrompt>,
    /// Time for which the browser can be remembered, in ms; 0 if it cannot.
    pub remembered_ms: u64,
}

/// Second factor that a user gives at a login. It is not verified yet.
pub enum SecondFactorAnswer<'a> {
    /// A one-time code of an authenticator app, or a recovery code.
    Code(&'a str),
    /// The response of a passkey.
    Passkey {
        /// Encrypted challenge from the [`PasskeyPrompt`].
        challenge: &'a str,
        /// Result of the browser's WebAuthn call, as JSON.
        response: &'a str,
    },
}

/// Proof of the first step of a login: a password, a provider, or a passkey alone.
pub(super) struct FirstStep {
    pub(super) account: ObjectId,
    pub(super) principal: Principal,
    /// The user's link to an identity provider, if that provider has replaced the password.
    pub(super) link: Option<Link>,
}

impl FirstStep {
    fn without_link(account: ObjectId, principal: Principal) -> Self {
        Self {
            account,
            principal,
            link: None,
        }
    }
}

impl Factors<'_> {
    /// Checks the password of a user in a browser. Begins a session, unless the account has a
    /// second factor and the browser is not remembered.
    pub async fn begin_session(
        self,
        caller: &Caller,
        browser: &BrowserStateAtLogin,
    ) -> Result<PasswordLoginOutcome, SecondFactorError> {
        let caller = &Caller {
            checks_second_factor: true,
            ..caller.clone()
        };
        let (account, principal) = self
            .service
            .authenticator()
            .verify_login(caller, ReadConsistency::Linearizable)
            .await?;
        let user = self.service.node.read()?.object(&account)?;
        let has_factor = user.as_ref().is_some_and(has_second_factor);
        if has_factor
            && let Principal::Account {
                password: password_version,
                ..
            } = &principal
        {
            // A remembered device replaces the second factor. If this server finds none and may be
            // missing recent logins, `find_login` passes a read barrier and looks again. That also
            // ensures that the passkey challenge of the next page gets a revision that is not older
            // than the user's last login.
            let device = self.service.find_login(
                || self.remembered_device(&account, &browser.devices),
                Option::is_some,
            );
            let Some(proof) = device.await? else {
                let step = SecondFactorStep::PasswordVerified;
                let sealed = self.seal_step(step, Some(account), *password_version, &[])?;
                let logins = self.service.logins();
                logins.mfa_prompted(caller, account, LoginWay::Password);
                return Ok(PasswordLoginOutcome::SecondFactorNeeded(sealed));
            };
            let way = LoginWay::RememberedDevice;
            let first_step = FirstStep::without_link(account, principal);
            let session = self.complete_login(caller, first_step, way, proof, browser);
            return Ok(PasswordLoginOutcome::LoggedIn(session.await?));
        }
        // The account has no second factor, so the password completes the login.
        let (session, token) = self.new_session_token(&account, browser)?;
        let session_id = session.id;
        let operation = Operation::CreateToken {
            account: ObjectSelector::AccountId(account),
            token: session,
        };
        self.service.submit(caller, principal, operation).await?;
        Ok(PasswordLoginOutcome::LoggedIn(NewBrowserSession {
            persistent_cookie_lifetime_ms: self.chosen_cookie_lifetime_ms(browser),
            ..self.record_session_start(caller, account, LoginWay::Password, session_id, token)
        }))
    }

    /// Records a login of one step, and returns its session with a cookie that ends with the
    /// browser.
    pub(super) fn record_session_start(
        self,
        caller: &Caller,
        account: ObjectId,
        way: LoginWay,
        session: TokenId,
        token: Zeroizing<String>,
    ) -> NewBrowserSession {
        let logins = self.service.logins();
        logins.session_begun(caller, account, way, session);
        NewBrowserSession {
            account,
            token,
            persistent_cookie_lifetime_ms: None,
            device: None,
        }
    }

    /// Returns the lifetime in ms of the session cookie, if the user has chosen to stay logged in.
    fn chosen_cookie_lifetime_ms(self, browser: &BrowserStateAtLogin) -> Option<u64> {
        if !browser.stays_logged_in {
            return None;
        }
        self.persistent_cookie_lifetime_ms()
    }

    /// Returns the lifetime in ms of a session cookie that outlasts the browser, if the site's
    /// sessions are long enough.
    #[must_use]
    pub fn persistent_cookie_lifetime_ms(self) -> Option<u64> {
        let limits = self.service.sessions().time_limits().ok()?;
        (limits.idle_ms.min(limits.lifetime_ms) >= STAY_MIN_MS).then_some(limits.lifetime_ms)
    }

    /// Finds a valid remembered device of the account among the tokens in a browser's cookies.
    /// There is none for an account whose policy requires re-authentication.
    pub(super) fn remembered_device(
        self,
        account: &ObjectId,
        presented: &[PresentedToken],
    ) -> Result<Option<SecondFactorProof>, ServiceError> {
        let view = self.service.node.read()?;
        if LoginRequirement::FreshLogin.applies_to(&view, account)? {
            return Ok(None);
        }
        let remembered_ms = view.setting(DirectorySetting::RememberedDevices)?;
        let authenticator = self.service.authenticator();
        let purpose = TokenPurpose::RememberedDevice;
        for candidate in presented {
            let found = authenticator.verify_token_and_account(&view, candidate, purpose)?;
            if let Some((token, owner)) = found
                && owner.id == *account
                && self.is_remembered(&token, remembered_ms)
            {
                return Ok(Some(proof(&token, NO_STEP)));
            }
        }
        Ok(None)
    }

    /// Creates the request for a login with a passkey alone. Returns none if this server cannot use
    /// passkeys.
    #[must_use]
    pub fn passkey_login_prompt(self) -> Option<PasskeyPrompt> {
        self.passkey_prompt(None, &[]).ok()
    }

    /// Creates a login challenge. As a second factor, it is for `account` and its `allowed`
    /// passkeys. For a login by a passkey alone, there is no account and the list is empty.
    fn passkey_prompt(
        self,
        account: Option<ObjectId>,
        allowed: &[&[u8]],
    ) -> Result<PasskeyPrompt, SecondFactorError> {
        let challenge = self
            .issuer()?
            .relying_party()?
            .begin_login(allowed, self.service.random_bytes())?;
        self.sealed_prompt(SecondFactorStep::PasskeyLogin, account, challenge)
    }

    /// Turns a challenge into a prompt, with its state encrypted for `step` and `account`.
    pub(super) fn sealed_prompt(
        self,
        step: SecondFactorStep,
        account: Option<ObjectId>,
        PasskeyChallenge { options, state }: PasskeyChallenge,
    ) -> Result<PasskeyPrompt, SecondFactorError> {
        // The rules detect a replay by the challenge's revision, so it must not be older than the
        // user's last login. Hence `written`: `applied` may not include a login that this server
        // has already answered.
        let revision = self.service.node.written();
        let challenge = self.seal_step(step, account, revision, &Zeroizing::new(state))?;
        Ok(PasskeyPrompt { options, challenge })
    }

    /// Returns the second factors to offer. `verified` is the text from
    /// [`PasswordLoginOutcome::SecondFactorNeeded`].
    pub fn second_factor_prompt(
        self,
        verified: &str,
    ) -> Result<SecondFactorPrompt, SecondFactorError> {
        let (account, _) = self.verified_account(verified)?;
        let view = self.service.node.read()?;
        let tokens = view.tokens_at(&account.id, None)?;
        let passkeys = passkey_verifiers(&tokens);
        let has = |kind| of_kind(&tokens, kind).next().is_some();
        Ok(SecondFactorPrompt {
            has_totp: has(SecondFactorKind::Totp),
            has_recovery_codes: has(SecondFactorKind::RecoveryCode),
            // Passkeys cannot work if the issuer has become an IP address. Codes still do.
            passkey: if passkeys.is_empty() {
                None
            } else {
                self.passkey_prompt(Some(account.id), &passkeys).ok()
            },
            remembered_ms: if LoginRequirement::FreshLogin.applies_to(&view, &account.id)? {
                0
            } else {
                view.setting(DirectorySetting::RememberedDevices)?
            },
        })
    }

    /// Decrypts the text from [`PasswordLoginOutcome::SecondFactorNeeded`], and returns the account
    /// with its first step. Fails if that step is no longer valid, as after a password change.
    fn verified_account(
        self,
        verified: &str,
    ) -> Result<(DirectoryObject, FirstStep), SecondFactorError> {
        // The text does not show its step, but decrypts only for the right one.
        if let Ok(state) = self.open_step(SecondFactorStep::ProviderVerified, verified) {
            return self
                .verified_by_provider(&state)?
                .ok_or(SecondFactorError::Expired);
        }
        let state = self.open_step(SecondFactorStep::PasswordVerified, verified)?;
        let id = state.account.ok_or(SecondFactorError::Expired)?;
        let password_version = state.revision;
        let account = self.service.node.read()?.object(&id)?.filter(|account| {
            account.password_version == Some(password_version)
                && self.service.passwords().may_log_in(account)
                && has_second_factor(account)
        });
        let account = account.ok_or(SecondFactorError::Expired)?;
        let principal = Principal::Account {
            id,
            password: password_version,
        };
        Ok((account, FirstStep::without_link(id, principal)))
    }

    /// Completes a login by a second factor. `verified` is the text from
    /// [`PasswordLoginOutcome::SecondFactorNeeded`].
    pub async fn finish_login(
        self,
        caller: &Caller,
        verified: &str,
        answer: SecondFactorAnswer<'_>,
        browser: &BrowserStateAtLogin,
    ) -> Result<NewBrowserSession, SecondFactorError> {
        self.service.read_barrier(caller).await?;
        let (account, first_step) = self.verified_account(verified)?;
        let tokens = self.service.node.read()?.tokens_at(&account.id, None)?;
        let (password_way, proof) = match answer {
            SecondFactorAnswer::Code(code) if is_totp_code(code) => (
                LoginWay::PasswordAndCode,
                self.verify_totp(caller, &first_step.principal, &tokens, code)
                    .await,
            ),
            SecondFactorAnswer::Code(code) => (
                LoginWay::PasswordAndRecoveryCode,
                verify_recovery_code(&account.id, &tokens, code),
            ),
            SecondFactorAnswer::Passkey {
                challenge,
                response,
            } => (
                LoginWay::PasswordAndPasskey,
                PasskeyAssertion::parse(response)
                    .map_err(SecondFactorError::from)
                    .and_then(|response| {
                        self.verify_passkey(Some(account.id), &tokens, challenge, &response)
                    }),
            ),
        };
        if let Err(
            SecondFactorError::WrongCode
            | SecondFactorError::UnknownPasskey
            | SecondFactorError::Passkey(_),
        ) = &proof
        {
            self.report_wrong_factor(caller, &account);
        }
        let way = match first_step.link {
            Some(_) => LoginWay::ProviderAndFactor,
            None => password_way,
        };
        let logins = self.service.logins();
        let proof =
            proof.inspect_err(|error| logins.factor_refused(caller, account.id, way, error))?;
        self.complete_login(caller, first_step, way, proof, browser)
            .await
    }

    /// Logs a user in by a passkey alone, which must have verified the user.
    pub async fn log_in_by_passkey(
        self,
        caller: &Caller,
        challenge: &str,
        response: &str,
        browser: &BrowserStateAtLogin,
    ) -> Result<NewBrowserSession, SecondFactorError> {
        let assertion = PasskeyAssertion::parse(response)?;
        self.service.read_barrier(caller).await?;
        let found = passkey_owner(&self.service.node.read()?, &assertion)?;
        let logins = self.service.logins();
        let way = LoginWay::Passkey;
        let Some(user) = found else {
            logins.record_failure(caller, None, way, LoginFailure::UnknownPasskey);
            return Err(SecondFactorError::UnknownPasskey);
        };
        let account = user.id;
        // `login_block` gives the reason to record. `may_log_in` makes the same test, but is where
        // the simulation plants a bug.
        if let Some(block) = user.login_block(self.service.clock.now())
            && !self.service.passwords().may_log_in(&user)
        {
            logins.record_failure(caller, Some(account), way, block.into());
            return Err(SecondFactorError::UnknownPasskey);
        }
        let tokens = self.service.node.read()?.tokens_at(&account, None)?;
        let proof = self.verify_passkey(None, &tokens, challenge, &assertion);
        // Anybody can name an account, so only failures of passkeys that the account has are
        // reported.
        if let Err(SecondFactorError::Passkey(_)) = &proof {
            self.report_wrong_factor(caller, &user);
        }
        let proof =
            proof.inspect_err(|error| logins.factor_refused(caller, account, way, error))?;
        // Without a password, the principal is the token record that stores the passkey.
        let id = proof.token;
        let first_step = FirstStep::without_link(account, Principal::Token { id, account });
        self.complete_login(caller, first_step, way, proof, browser)
            .await
    }

    /// Writes a wrong code or passkey to the metrics and the server's log.
    fn report_wrong_factor(self, caller: &Caller, user: &DirectoryObject) {
        let guard = &self.service.authentication.guard;
        guard.report(caller, user.username(), None);
    }

    /// Begins the session for a verified factor, and records the outcome: the rules can still
    /// reject the factor, as for a replay.
    pub(super) async fn complete_login(
        self,
        caller: &Caller,
        first_step: FirstStep,
        way: LoginWay,
        proof: SecondFactorProof,
        browser: &BrowserStateAtLogin,
    ) -> Result<NewBrowserSession, SecondFactorError> {
        let account = first_step.account;
        let logins = self.service.logins();
        match self.log_in_with(caller, first_step, proof, browser).await {
            Ok((id, session)) => {
                logins.session_begun(caller, account, way, id);
                Ok(session)
            }
            Err(error) => {
                let error = SecondFactorError::from(error);
                logins.factor_refused(caller, account, way, &error);
                Err(error)
            }
        }
    }

    /// Verifies the signature of a passkey. `first_step_account` is the account that has passed the
    /// first step; `None` at a login by a passkey alone.
    ///
    /// The challenge must have been made for the same case. One for a second factor does not
    /// require user verification (a PIN or a fingerprint), so it must not log anybody in alone.
    fn verify_passkey(
        self,
        first_step_account: Option<ObjectId>,
        tokens: &[AccountToken],
        challenge: &str,
        assertion: &PasskeyAssertion,
    ) -> Result<SecondFactorProof, SecondFactorError> {
        let state = self.open_step(SecondFactorStep::PasskeyLogin, challenge)?;
        if state.account != first_step_account {
            return Err(SecondFactorError::Expired);
        }
        let (passkey, verifier) = of_kind(tokens, SecondFactorKind::Passkey)
            .find(|(token, _)| *token.digest.as_bytes() == assertion.id_digest())
            .ok_or(SecondFactorError::UnknownPasskey)?;
        let issuer = self.issuer()?;
        let verified = issuer
            .relying_party()?
            .finish_login(&state.data, assertion, verifier)?;
        Ok(SecondFactorProof {
            sign_count: verified.sign_count,
            ..proof(passkey, state.revision.0)
        })
    }

    /// Verifies a code of an authenticator app. The client learns that a code is wrong only after
    /// the cluster has counted it, so neither simultaneous guesses nor a new leader give an
    /// attacker more tries.
    async fn verify_totp(
        self,
        caller: &Caller,
        principal: &Principal,
        tokens: &[AccountToken],
        code: &str,
    ) -> Result<SecondFactorProof, SecondFactorError> {
        let found = of_kind(tokens, SecondFactorKind::Totp).next();
        let (totp, encrypted_seed) = found.ok_or(SecondFactorError::WrongCode)?;
        let now = self.service.clock.now();
        if let Some(credential) = &totp.credential
            && let Some(until) = credential.active_lock(now)
        {
            self.service.authentication.guard.count_refusal();
            let locked = Rejection::CodesLocked { until };
            return Err(ServiceError::rejected(locked, self.service.node.applied()).into());
        }
        let seed = self.issuer()?.decrypt(TOTP_SEED, encrypted_seed);
        let seed = seed.and_then(|seed| TotpSeed::from_bytes(&seed));
        let seed = seed.ok_or(SecondFactorError::SeedLost)?;
        if let Some(step) = seed.matching_step(code, now.0) {
            return Ok(proof(totp, step));
        }
        let count = Operation::CountWrongCode { factor: totp.id };
        self.service
            .submit(caller, principal.clone(), count)
            .await?;
        Err(SecondFactorError::WrongCode)
    }

    /// Proposes the one command of a login with a verified second factor or remembered device.
    /// Returns the id of the session, and the tokens for the browser.
    async fn log_in_with(
        self,
        caller: &Caller,
        first_step: FirstStep,
        proof: SecondFactorProof,
        browser: &BrowserStateAtLogin,
    ) -> Result<(TokenId, NewBrowserSession), ServiceError> {
        let account = first_step.account;
        let (session, token) = self.new_session_token(&account, browser)?;
        let session_id = session.id;
        let remembered_ms = self.service.setting(DirectorySetting::RememberedDevices)?;
        let device = (browser.remembers_device && remembered_ms > 0).then(|| {
            self.new_browser_token(None, TokenPurpose::RememberedDevice, browser, remembered_ms)
        });
        let (device, device_text) = device.unzip();
        let operation = Operation::LogIn(Box::new(SecondFactorLogin {
            account,
            proof,
            session,
            device,
            link: first_step.link,
            // A thief who has only the password cannot get a password reset link. So if this
            // browser has used one, the login confirms that the user's factors are their own.
            confirms: self.is_receipt_of(&browser.receipt, &account)?,
        }));
        let principal = first_step.principal;
        self.service.submit(caller, principal, operation).await?;
        let tokens = NewBrowserSession {
            account,
            token,
            persistent_cookie_lifetime_ms: self.chosen_cookie_lifetime_ms(browser),
            device: device_text.map(|text| (text, remembered_ms)),
        };
        Ok((session_id, tokens))
    }

    /// Creates a session token. It keeps the id of the browser's session if the login continues it.
    pub(super) fn new_session_token(
        self,
        account: &ObjectId,
        browser: &BrowserStateAtLogin,
    ) -> Result<(NewTokenSpec, Zeroizing<String>), ServiceError> {
        let lifetime_ms = self.service.sessions().time_limits()?.lifetime_ms;
        let id = match &browser.session {
            Some(cookie) => self.service.sessions().continued_session(account, cookie)?,
            None => None,
        };
        Ok(self.new_browser_token(id, TokenPurpose::Session, browser, lifetime_ms))
    }

    /// Creates a token for a cookie, with a random id unless one is given. Returns its description
    /// for the command, and its text for the browser.
    pub(super) fn new_browser_token(
        self,
        id: Option<TokenId>,
        purpose: TokenPurpose,
        browser: &BrowserStateAtLogin,
        lifetime_ms: u64,
    ) -> (NewTokenSpec, Zeroizing<String>) {
        let (random_id, secret) = self.service.tokens().generate();
        let id = id.unwrap_or(random_id);
        let token = NewTokenSpec {
            id,
            digest: secret.digest(),
            purpose,
            scope: TokenScope::Write,
            label: browser.label.clone(),
            lifetime_ms: Some(lifetime_ms),
            grant: None,
            api: None,
        };
        (token, secret.text(id))
    }
}

/// Verifies a recovery code. Nobody can guess its 80 bits, so wrong ones lock nothing, and a right
/// one works while one-time codes are locked.
fn verify_recovery_code(
    account: &ObjectId,
    tokens: &[AccountToken],
    code: &str,
) -> Result<SecondFactorProof, SecondFactorError> {
    let code = RecoveryCode::parse(code).ok_or(SecondFactorError::WrongCode)?;
    let digest = code.digest(account.as_bytes());
    let mut codes = of_kind(tokens, SecondFactorKind::RecoveryCode);
    let found = codes.find(|(token, _)| token.digest.as_bytes().ct_eq(&digest).into());
    let (token, _) = found.ok_or(SecondFactorError::WrongCode)?;
    Ok(proof(token, NO_STEP))
}

/// The proof of a factor. The rules detect a replay by `step`: the time step of a one-time code, or
/// the revision of a passkey's challenge.
fn proof(token: &AccountToken, step: u64) -> SecondFactorProof {
    SecondFactorProof {
        token: token.id,
        step,
        sign_count: 0,
    }
}

/// The second factors of one kind among an account's tokens, each with its public key or encrypted
/// seed.
fn of_kind(
    tokens: &[AccountToken],
    kind: SecondFactorKind,
) -> impl Iterator<Item = (&AccountToken, &[u8])> {
    let factors = tokens.iter();
    let factors = factors.filter(move |token| token.second_factor() == Some(kind));
    factors.filter_map(|token| Some((token, token.credential.as_ref()?.verifier.as_slice())))
}

pub(super) fn passkey_verifiers(tokens: &[AccountToken]) -> Vec<&[u8]> {
    let passkeys = of_kind(tokens, SecondFactorKind::Passkey);
    passkeys.map(|(_, verifier)| verifier).collect()
}
