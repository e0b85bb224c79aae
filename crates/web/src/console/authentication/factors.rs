//! Web console pages on which users add and remove their own second factors and remembered devices.
//!
//! A *second factor* is an MFA method: a passkey, an authenticator app (TOTP) or a recovery code.
//! It is *confirmed* if it counts at every app. An unconfirmed one, which anyone with the
//! password could have added, counts only at apps that themselves require MFA. `visit.receipt` is a
//! cookie which proves that this browser has used a password reset link.

use http::StatusCode;
use quorid_directory::{
    AccountToken, ObjectSelector, SecondFactorKind, TokenId, TokenLabel, has_confirmed_factor,
    has_second_factor,
};
use quorid_factors::QrCodeImage;
use quorid_runtime::access::AccessDenied;
use quorid_service::{
    AccountSecondFactors, ReadConsistency, RecoveryCodeTexts, SecondFactorError, ServiceError,
};

use super::recovery;
use crate::{
    console::{Reply, visit::Visit},
    html::{
        page::{
            ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
            PasskeyFormAction,
        },
        problem,
    },
    login::{
        self, browsers,
        enrolment::{confirmation_advice, with_next},
    },
    url::Url,
};

/// Page or form of the web console for the visitor's own second factors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FactorPage {
    Overview,
    AddTotp,
    AddPasskey,
    Remove,
    RenewRecoveryCodes,
    ForgetDevice,
}

/// Returns the URL path at which the visitor continues after adding a required second factor. Empty
/// if there is none.
fn next(visit: &Visit) -> &str {
    match visit.parameter("next") {
        "" => "",
        next => login::safe_next_path(next),
    }
}

/// Responds to every page and form in [`FactorPage`]. Before a change of second factors, a visitor
/// whose login is too old must log in again.
pub(crate) async fn answer(visit: &Visit, route: FactorPage) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let caller = &visit.caller;
    if let Some(back) = reauthentication_return_path(visit, route) {
        return Ok(Reply::To(login::path(&back, /* again */ true)));
    }
    let token = visit.form.get("id").parse::<TokenId>();
    let result = match (route, token) {
        (FactorPage::AddTotp, _) => add_totp(visit).await,
        (FactorPage::AddPasskey, _) => add_passkey(visit).await,
        (FactorPage::RenewRecoveryCodes, _) => {
            let codes = service
                .factors()
                .renew_recovery_codes(caller, &visit.visitor)
                .await;
            codes.map(|codes| added_response(visit, &codes, "factors-codes-renewed"))
        }
        (FactorPage::Remove, Ok(factor)) => Ok(remove(visit, factor).await?),
        (FactorPage::ForgetDevice, Ok(device)) => {
            service.sessions().revoke(caller, device).await?;
            Ok(Reply::To(Url::Factors.done("forgotten")))
        }
        // A form to remove a factor or a device without a valid id only shows the overview.
        (FactorPage::Overview, _) | (_, Err(_)) => Ok(Reply::Page(overview(visit).await?)),
    };
    match result {
        Ok(response) => Ok(response),
        Err(SecondFactorError::Failed(error)) if problem::is_session_ended(&error) => Err(error),
        Err(error) => {
            let page = overview(visit).await?;
            Ok(Reply::Page(login::with_error(page, &error)))
        }
    }
}

/// If the visitor's login is too old for `route`, returns the URL path at which they continue after
/// logging in again.
fn reauthentication_return_path(visit: &Visit, route: FactorPage) -> Option<String> {
    let back = match route {
        FactorPage::Overview | FactorPage::ForgetDevice => return None,
        // An enrollment form was opened while the login was recent enough, and the service allows
        // extra time to submit it.
        FactorPage::AddTotp | FactorPage::AddPasskey if visit.is_form_submission() => return None,
        FactorPage::AddTotp => with_next(Url::AddTotp, next(visit)),
        FactorPage::AddPasskey => with_next(Url::AddPasskey, next(visit)),
        FactorPage::Remove | FactorPage::RenewRecoveryCodes => Url::Factors.done("confirmed"),
    };
    let factors = visit.service().factors();
    let is_recent = factors.may_begin_factor_change(&visit.visitor);
    if is_recent { None } else { Some(back) }
}

/// Removes a second factor. A user without a password is asked to set one before removing their
/// last passkey.
async fn remove(visit: &Visit, factor: TokenId) -> Result<Reply, ServiceError> {
    let language = visit.language;
    let factors = visit.service().factors();
    match factors.remove_own(&visit.caller, factor).await {
        Ok(()) => Ok(Reply::To(Url::Factors.done("removed"))),
        Err(ServiceError::Denied(AccessDenied::PasswordNeeded)) => {
            let text = language.text("factors-last-passkey");
            let page = overview(visit).await?.error(StatusCode::CONFLICT, text);
            let page = page.link(language.text("password-first"), Url::OwnPassword);
            Ok(Reply::Page(page))
        }
        Err(error) => Err(error),
    }
}

async fn overview(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    let own = ObjectSelector::AccountId(visit.visitor.account.id);
    let mfa = visit
        .service()
        .factors()
        .list(&visit.caller, &own, ReadConsistency::Stale);
    let mfa = mfa.await?.value;
    let next = next(visit);
    let has_factor = has_second_factor(&visit.visitor.account);
    let lead = match (has_factor, mfa.is_required) {
        (false, true) => language.text("factors-lead-required"),
        (false, false) if !next.is_empty() => language.text("factors-lead-for-app"),
        (false, false) => language.text("factors-lead-none"),
        (true, true) => language.text("factors-lead-tokens"),
        (true, false) => language.text("factors-lead-some"),
    };
    let mut page = Page::translated(language, "factors-title")
        .lead(lead)
        .with_success(match visit.query.get("done") {
            "added" => language.text("factors-done-added"),
            "removed" => language.text("factors-done-removed"),
            "forgotten" => language.text("factors-done-forgotten"),
            "confirmed" => language.text("factors-done-confirmed"),
            _ => "",
        });
    if has_factor && !next.is_empty() {
        let ready = PageSection::default().lead(language.text("factors-ready"));
        page = page.section(ready.action(language.text("login-continue"), next));
    }
    // Show the lockout warning, but without a link to the page that the visitor is already on.
    if let Some(mut warning) = recovery::warning(visit)? {
        warning
            .action
            .take_if(|action| action.to == Url::Factors.to_string());
        page = page.section(warning);
    }
    let table = |kind, empty| {
        let remove = language.text("factors-remove");
        let rows = of_kind(&mfa, kind).map(|factor| row(visit, factor, remove, Url::RemoveFactor));
        let head = [
            "factors-name",
            "factors-added",
            "sessions-last-use",
            "sessions-action",
        ];
        let head = head.map(|id| language.text(id));
        HtmlTable::new(&head, language.text(empty), rows)
    };
    // The button to add a passkey is prominent only while the visitor has no second factor.
    let passkeys = PageSection::new(language.text("factors-passkeys"))
        .lead(language.text("factors-passkeys-lead"))
        .table(table(SecondFactorKind::Passkey, "factors-no-passkey"))
        .with_action(
            language.text("factors-add-passkey"),
            with_next(Url::AddPasskey, next),
            /* is_quiet */ has_factor,
        );
    let add_totp = match of_kind(&mfa, SecondFactorKind::Totp).next() {
        Some(_) => "factors-replace-app",
        None => "factors-add-app",
    };
    let totp = PageSection::new(language.text("factors-app"))
        .lead(language.text("factors-app-lead"))
        .table(table(SecondFactorKind::Totp, "factors-no-app"))
        .quiet_action(language.text(add_totp), with_next(Url::AddTotp, next));
    page = page.section(passkeys).section(totp);
    if !has_factor {
        return Ok(page);
    }
    if !has_confirmed_factor(&mfa.factors) {
        let here = Url::Factors.to_string();
        page = page.section(confirmation_advice(
            &visit.web,
            language,
            &visit.visitor,
            &here,
        ));
    }
    Ok(page
        .section(recovery_codes_section(visit, &mfa))
        .section(devices_section(visit, &mfa)))
}

/// Creates the section that counts the unused recovery codes, with the button that renews them.
fn recovery_codes_section(visit: &Visit, mfa: &AccountSecondFactors) -> PageSection {
    let language = visit.language;
    let unused_codes = of_kind(mfa, SecondFactorKind::RecoveryCode).count();
    PageSection::new(language.text("factors-codes"))
        .lead(language.text("factors-codes-lead"))
        .fact(language.text("factors-unused"), unused_codes)
        .form(PageForm {
            is_quiet: unused_codes > 0,
            ..PageForm::new(Url::RecoveryCodes, language.text("factors-renew-codes"))
        })
}

/// Creates the section with the browsers in which the visitor may skip the second factor.
fn devices_section(visit: &Visit, mfa: &AccountSecondFactors) -> PageSection {
    let language = visit.language;
    let head = [
        "sessions-browser",
        "sessions-since",
        "sessions-last-use",
        "sessions-action",
    ];
    let head = &head.map(|id| language.text(id));
    let forget = language.text("factors-forget");
    let rows = mfa.devices.iter();
    let rows = rows.map(|device| row(visit, device, forget, Url::ForgetDevice));
    let table = HtmlTable::new(head, language.text("factors-no-devices"), rows);
    PageSection::new(language.text("factors-devices"))
        .lead(language.text("factors-devices-lead"))
        .table(table)
}

fn of_kind(
    mfa: &AccountSecondFactors,
    kind: SecondFactorKind,
) -> impl Iterator<Item = &AccountToken> {
    let factors = mfa.factors.iter();
    factors.filter(move |factor| factor.second_factor() == Some(kind))
}

/// Creates the table row of a second factor or a remembered device. Its button sends a form to
/// `to`.
fn row(
    visit: &Visit,
    token: &AccountToken,
    button: &'static str,
    to: Url<'_>,
) -> Vec<HtmlTableCell> {
    let language = visit.language;
    let name = match (token.label.as_str(), token.second_factor()) {
        // A token that is no second factor is a remembered device. Its label names the browser.
        (browser, None) => browsers::translate(language, browser),
        ("", Some(SecondFactorKind::Totp)) => language.text("factors-app").to_owned(),
        ("", Some(_)) => language.text("factors-passkey").to_owned(),
        (label, Some(_)) => label.to_owned(),
    };
    let time = |time| visit.translated_time(time);
    let created = token.created.time;
    let used = token.used_at.map(|used| time(used.max(created)));
    vec![
        HtmlTableCell::text(&name),
        HtmlTableCell::text(time(created)),
        HtmlTableCell::text(used.unwrap_or_else(|| language.text("factors-never").to_owned())),
        HtmlTableCell::button(Some(ButtonForm {
            name: button,
            about: language.format("sessions-row", &[("name", &name), ("time", &time(created))]),
            to: to.into(),
            hidden: vec![("id", token.id.to_string())],
        })),
    ]
}

/// Shows the QR code for an authenticator app, or adds the app once the visitor has entered one of
/// its codes.
async fn add_totp(visit: &Visit) -> Result<Reply, SecondFactorError> {
    let language = visit.language;
    let factors = visit.service().factors();
    let user = &visit.visitor;
    // The seed travels in a hidden field, sealed by the service. After a wrong code, the page shows
    // the same seed again, because the user's app may have it already.
    let sealed_seed = visit.form.find("seed");
    let mut is_wrong_code = false;
    if let Some(sealed_seed) = sealed_seed {
        let code = visit.form.get("code");
        let result = factors.add_totp(&visit.caller, user, sealed_seed, code, &visit.receipt);
        match result.await {
            Ok(codes) => return Ok(added_response(visit, &codes, "factors-app-added")),
            Err(SecondFactorError::WrongCode) => is_wrong_code = true,
            Err(error) => return Err(error),
        }
    }
    let enrolment = factors.begin_totp_enrolment(user, sealed_seed)?;
    // A phone cannot scan its own screen, so it gets a link.
    let open_app = language.text("factors-open-app");
    let mut scan = PageSection::new(language.text("factors-scan"))
        .lead(language.text("factors-scan-lead"))
        .setting(language.text("factors-key"), enrolment.text.as_str())
        .quiet_action(open_app, enrolment.uri.to_string());
    scan.class = Some("app-key");
    scan.qr_code = QrCodeImage::encode(&enrolment.uri);
    let confirm = PageSection::new(language.text("factors-enter-code")).form(
        PageForm::new(Url::AddTotp, language.text("factors-submit-app"))
            .hidden("seed", enrolment.sealed)
            .hidden("next", next(visit))
            .field(HtmlFormField {
                help: Some(language.text("factors-six-digits").to_owned()),
                autocomplete: Some("one-time-code"),
                is_required: true,
                has_focus: is_wrong_code,
                // A phone scrolls to the focused field, so an error at the top of the page would be
                // out of sight.
                error: is_wrong_code.then(|| language.text("login-wrong-code").to_owned()),
                ..HtmlFormField::new("code", language.text("login-code"), "")
            }),
    );
    let page = Page::translated(language, "factors-add-app");
    let page = page.link(
        language.text("factors-back"),
        with_next(Url::Factors, next(visit)),
    );
    let mut page = page.section(scan).section(confirm);
    if is_wrong_code {
        page.status = StatusCode::FORBIDDEN;
    }
    Ok(Reply::Page(page))
}

/// Shows the form on which the browser makes a passkey, or adds that passkey.
async fn add_passkey(visit: &Visit) -> Result<Reply, SecondFactorError> {
    let language = visit.language;
    let factors = visit.service().factors();
    let user = &visit.visitor;
    let form = &visit.form;
    if !form.get("passkey").is_empty() {
        // The browser has already created the passkey, so truncate a long name instead of failing.
        let name = form.get("label").trim();
        let name = &name[..name.floor_char_boundary(TokenLabel::BYTES_MAX)];
        let label = TokenLabel::parse(name.trim_end()).unwrap_or_default();
        let response = (form.get("challenge"), form.get("passkey"));
        let codes = factors.add_passkey(&visit.caller, user, label, response, &visit.receipt);
        let codes = codes.await?;
        return Ok(added_response(visit, &codes, "factors-passkey-added"));
    }
    let (prompt, issuer) = factors.begin_passkey_enrolment(user)?;
    let section = PageSection::default().form(PageForm {
        hidden: vec![("next", next(visit).to_owned())],
        fields: vec![HtmlFormField {
            help: Some(language.text("factors-name-help").to_owned()),
            autocomplete: Some("off"),
            has_focus: true,
            ..HtmlFormField::new("label", language.text("factors-name"), form.get("label"))
        }],
        passkey: Some((PasskeyFormAction::Register, prompt)),
        ..PageForm::new(Url::AddPasskey, language.text("factors-submit-passkey"))
    });
    let page = Page::translated(language, "factors-add-passkey")
        .lead(language.text("factors-add-passkey-lead"))
        .link(
            language.text("factors-back"),
            with_next(Url::Factors, next(visit)),
        )
        .section(section);
    if !visit.is_form_submission() {
        return Ok(Reply::Page(page));
    }
    // The form was sent without a passkey, so the browser could not create one.
    let text = language.format("factors-passkey-impossible", &[("address", &issuer)]);
    let page = page.invalid_input(text);
    let totp = with_next(Url::AddTotp, next(visit));
    Ok(Reply::Page(
        page.link(language.text("factors-add-app"), totp),
    ))
}

/// Responds after a second factor was added or the recovery codes were renewed. If there are new
/// recovery `codes`, the page shows them this one time.
fn added_response(visit: &Visit, codes: &RecoveryCodeTexts, message_id: &'static str) -> Reply {
    if codes.is_empty() {
        return Reply::To(match next(visit) {
            "" => Url::Factors.done("added"),
            next => with_next(Url::Factors, next),
        });
    }
    let language = visit.language;
    let lines: Vec<_> = codes.iter().map(|code| code.as_str()).collect();
    let mut section = PageSection::default()
        .lead(language.text("factors-save-codes-lead"))
        .setting(language.text("factors-codes"), lines.join("\n"));
    section.class = Some("recovery-codes");
    let to = match next(visit) {
        "" => Url::Factors.into(),
        next => next.to_owned(),
    };
    let mut page =
        Page::translated(language, "factors-save-codes").with_success(language.text(message_id));
    // The codes are shown only once, so neither an error nor a link may lead away from them.
    if let Ok(Some(warning)) = recovery::warning(visit) {
        page = page.section(PageSection {
            action: None,
            ..warning
        });
    }
    Reply::Page(page.section(section.action(language.text("factors-codes-saved"), to)))
}
