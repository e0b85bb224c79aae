//! Tests of authorization requests and of the answers to them.

use quorid_oidc::{
    AuthorizationRequest, AuthorizationResponse, NonRedirectableError, OauthAuthorizationError,
    OauthAuthorizationRequest, OauthError, OauthErrorCode, OauthResponseMode, OauthScope,
    OidcAppRegistration, OidcPromptParameter, PendingAuthorization,
};

use crate::support::{
    CALLBACK, CHALLENGE, NOW_MS, app, issuer, pairs, public_app, request_pairs, secret,
    valid_request,
};

fn check(
    app: &OidcAppRegistration,
    changes: &[(&str, &str)],
) -> Result<AuthorizationRequest, OauthAuthorizationError> {
    let request = OauthAuthorizationRequest::parse(request_pairs(changes));
    request.map_err(OauthAuthorizationError::Page)?.check(app)
}

fn page_fault(changes: &[(&str, &str)]) -> NonRedirectableError {
    match check(&app(), changes) {
        Err(OauthAuthorizationError::Page(fault)) => fault,
        other => panic!("no page for {changes:?}, but {other:?}"),
    }
}

fn redirect_fault(
    app: &OidcAppRegistration,
    changes: &[(&str, &str)],
) -> (AuthorizationResponse, OauthError) {
    match check(app, changes) {
        Err(OauthAuthorizationError::Redirect { target, error }) => {
            (target.failure(&issuer(), &error), error)
        }
        other => panic!("no redirect for {changes:?}, but {other:?}"),
    }
}

#[test]
fn a_valid_request_has_all_its_parameters() {
    let request = valid_request(&[
        ("nonce", "n"),
        ("prompt", "login consent"),
        ("max_age", "60"),
        ("login_hint", "ana"),
        ("ui_locales", "de en"),
        ("acr_values", "mfa"),
        ("code_challenge", CHALLENGE),
        ("code_challenge_method", "S256"),
        ("response_mode", "form_post"),
        ("resource", "unknown"),
        ("resource", "parameters may repeat"),
    ]);
    assert_eq!(request.client_id, "grafana");
    assert_eq!(request.target.redirect_uri, CALLBACK);
    assert_eq!(request.target.mode, OauthResponseMode::FormPost);
    assert_eq!(request.target.state.as_deref(), Some("s&1"));
    assert!(request.has_redirect_uri);
    assert_eq!(
        request.scopes.iter().collect::<Vec<_>>(),
        [OauthScope::Openid, OauthScope::Email]
    );
    assert_eq!(request.nonce.as_deref(), Some("n"));
    assert_eq!(
        request.prompt,
        [OidcPromptParameter::Login, OidcPromptParameter::Consent]
    );
    assert_eq!(request.max_age_s, Some(60));
    assert_eq!(request.login_hint.as_deref(), Some("ana"));
    assert_eq!(request.ui_locales, ["de", "en"]);
    assert_eq!(request.acr_values, ["mfa"]);
    assert!(request.code_challenge.is_some());
}

#[test]
fn an_unknown_app_or_address_gets_a_page_and_never_a_redirect() {
    let long = format!("{CALLBACK}{}", "a".repeat(3000));
    assert_eq!(
        page_fault(&[("client_id", "")]),
        NonRedirectableError::MissingClientId
    );
    let unknown = NonRedirectableError::UnknownClient {
        client_id: "other".to_owned(),
    };
    assert_eq!(page_fault(&[("client_id", "other")]), unknown);
    for changes in [
        &[("client_id", "grafana"), ("client_id", "grafana")][..],
        &[("redirect_uri", CALLBACK), ("redirect_uri", CALLBACK)],
        &[("redirect_uri", &long)],
        &[("client_id", &long)],
    ] {
        assert!(
            matches!(
                page_fault(changes),
                NonRedirectableError::InvalidParameter(_)
            ),
            "{changes:?}"
        );
    }
    let fault = page_fault(&[(
        "redirect_uri",
        "https://grafana.example.org/login/generic_oauth/",
    )]);
    assert!(matches!(
        fault,
        NonRedirectableError::UnregisteredRedirectUri { .. }
    ));
    let difference = "The app sent a trailing slash, which the registered URI does not have.";
    assert_eq!(fault.difference().as_deref(), Some(difference));
}

#[test]
fn a_missing_address_is_replaced_only_if_the_app_has_exactly_one() {
    let missing = [("redirect_uri", "")];
    let request = valid_request(&missing);
    assert_eq!(request.target.redirect_uri, CALLBACK);
    assert!(!request.has_redirect_uri);
    for redirect_uris in [
        vec![],
        vec![CALLBACK.to_owned(), "https://other.example".to_owned()],
    ] {
        let fault = check(
            &OidcAppRegistration {
                redirect_uris,
                ..app()
            },
            &missing,
        )
        .unwrap_err();
        assert_eq!(
            fault,
            OauthAuthorizationError::Page(NonRedirectableError::MissingRedirectUri)
        );
    }
}

#[test]
fn other_faults_return_to_the_app_with_the_state_and_the_issuer() {
    use OauthErrorCode as Code;
    let long = "a".repeat(600);
    for (changes, code) in [
        (&[("response_type", "")][..], Code::InvalidRequest),
        (
            &[("response_type", "id_token")],
            Code::UnsupportedResponseType,
        ),
        (&[("response_mode", "jwt")], Code::InvalidRequest),
        (&[("request", "x")], Code::RequestNotSupported),
        (
            &[("request_uri", "https://evil.example")],
            Code::RequestUriNotSupported,
        ),
        (&[("registration", "{}")], Code::RegistrationNotSupported),
        (&[("prompt", "none login")], Code::InvalidRequest),
        (&[("prompt", "create")], Code::InvalidRequest),
        (&[("max_age", "-1")], Code::InvalidRequest),
        (&[("max_age", "+1")], Code::InvalidRequest),
        (&[("nonce", "1"), ("nonce", "2")], Code::InvalidRequest),
        (&[("nonce", &long)], Code::InvalidRequest),
        (&[("code_challenge", CHALLENGE)], Code::InvalidRequest),
        (
            &[
                ("code_challenge", CHALLENGE),
                ("code_challenge_method", "plain"),
            ],
            Code::InvalidRequest,
        ),
        (
            &[
                ("code_challenge", "short"),
                ("code_challenge_method", "S256"),
            ],
            Code::InvalidRequest,
        ),
    ] {
        let (response, error) = redirect_fault(&app(), changes);
        assert_eq!(error.code(), code, "{changes:?}");
        let location = match response {
            AuthorizationResponse::Redirect { location } => location,
            AuthorizationResponse::FormPost { .. } => panic!("a form for {changes:?}"),
        };
        let start = format!(
            "{CALLBACK}{}error={}&",
            if changes[0].1 == "id_token" { '#' } else { '?' },
            code.as_str()
        );
        assert!(location.starts_with(&start), "{location}");
        assert!(
            location.ends_with("&state=s%261&iss=https%3A%2F%2Fid.example.org"),
            "{location}"
        );
    }
}

#[test]
fn a_repeated_or_oversized_state_is_an_error_without_a_state() {
    for changes in [
        &[("state", "1"), ("state", "2")][..],
        &[("state", &*"a".repeat(5000))],
    ] {
        let (response, error) = redirect_fault(&app(), changes);
        assert_eq!(error.code(), OauthErrorCode::InvalidRequest);
        let AuthorizationResponse::Redirect { location } = response else {
            panic!("a form")
        };
        assert!(!location.contains("state="), "{location}");
    }
}

#[test]
fn a_public_app_must_send_a_challenge_and_an_empty_one_counts_as_none() {
    let empty = [("code_challenge", ""), ("code_challenge_method", "S256")];
    assert_eq!(valid_request(&empty).code_challenge, None);
    let (_, error) = redirect_fault(&public_app(), &empty);
    assert_eq!(error.code(), OauthErrorCode::InvalidRequest);
    let valid = [
        ("code_challenge", CHALLENGE),
        ("code_challenge_method", "S256"),
    ];
    assert!(check(&public_app(), &valid).is_ok());
}

#[test]
fn the_answer_keeps_the_query_of_the_address_and_fits_into_a_header() {
    let code = [("response_mode", "query")];
    for (registered, start) in [
        ("https://a.example/cb", "https://a.example/cb?code=a%2Bb&"),
        (
            "https://a.example/cb?x=1",
            "https://a.example/cb?x=1&code=a%2Bb&",
        ),
        ("https://a.example/cb?", "https://a.example/cb?code=a%2Bb&"),
        (
            "https://a.example/cb?x=1#part",
            "https://a.example/cb?x=1&code=a%2Bb&",
        ),
        (
            "https://a.example/é\r\nx: y",
            "https://a.example/%C3%A9%0D%0Ax:%20y?code=a%2Bb&",
        ),
    ] {
        let app = OidcAppRegistration {
            redirect_uris: vec![registered.to_owned()],
            ..app()
        };
        let changes = [&code[..], &[("redirect_uri", registered)]].concat();
        let target = check(&app, &changes).expect("valid").target;
        let AuthorizationResponse::Redirect { location } = target.success(&issuer(), "a+b") else {
            panic!("a form for {registered}")
        };
        assert!(location.starts_with(start), "{location}");
    }
}

#[test]
fn a_form_has_the_parameters_as_fields() {
    let target = valid_request(&[("response_mode", "form_post")]).target;
    let fields = [
        ("code", "c"),
        ("state", "s&1"),
        ("iss", "https://id.example.org"),
    ];
    let fields = fields
        .map(|(name, value)| (name, value.to_owned()))
        .to_vec();
    let form = AuthorizationResponse::FormPost {
        action: CALLBACK.to_owned(),
        fields,
    };
    assert_eq!(target.success(&issuer(), "c"), form);
}

#[test]
fn a_request_can_continue_at_another_server_and_is_stale_after_an_hour() {
    let pending = PendingAuthorization {
        request: valid_request(&[
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
        ]),
        received_at_ms: NOW_MS,
    };
    let sealed = pending.seal(&secret(), [1; 32]);
    let open = |now_ms| PendingAuthorization::open(&secret(), &sealed, now_ms);
    assert_eq!(open(NOW_MS + 3_600_000), Ok(pending));
    let next_day_ms = NOW_MS + 86_400_000;
    let old = open(next_day_ms).unwrap();
    assert!(old.is_stale(next_day_ms));
    assert_eq!(old.received_at_ms, next_day_ms - 3_600_000);
}

#[test]
fn an_app_can_demand_a_recent_login() {
    let accepts = |changes: &[_], login_ms| {
        let request = valid_request(changes);
        let pending = PendingAuthorization {
            request,
            received_at_ms: NOW_MS,
        };
        pending.accepts_login(login_ms, NOW_MS + 5_000)
    };
    for (changes, before, after) in [
        (&[][..], true, true),
        (&[("max_age", "60")], true, true),
        (&[("max_age", "10")], false, true),
        (&[("max_age", "0")], false, true),
        (&[("max_age", "18446744073709551615")], true, true),
        (&[("prompt", "login")], false, true),
        (&[("prompt", "select_account")], false, true),
        (&[("prompt", "consent")], true, true),
        (&[("prompt", "login"), ("max_age", "60")], false, true),
    ] {
        assert_eq!(
            accepts(changes, NOW_MS - 10_000),
            before,
            "{changes:?} before the request"
        );
        assert_eq!(
            accepts(changes, NOW_MS),
            after,
            "{changes:?} after the request"
        );
    }
}

#[test]
fn strange_parameters_cause_no_panic() {
    let names = [
        "client_id",
        "redirect_uri",
        "response_type",
        "max_age",
        "code_challenge",
        "ü",
        "",
    ];
    for name in names {
        for value in ["", "\0", "ü", "%", "🦀", "\"\\\r\n"] {
            let request = [("client_id", "grafana"), (name, value)];
            if let Ok(request) = OauthAuthorizationRequest::parse(pairs(&request)) {
                let _ = request.check(&app());
            }
        }
    }
}
