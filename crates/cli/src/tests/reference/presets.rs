//! A page for each program that has a preset: for single sign-on, for provisioning, or as a
//! provider.

use std::{collections::BTreeMap, fs};

use quorid_oidc::provider::Preset;
use quorid_presets::{
    PRESETS, PUBLIC_AUTHORITIES, SAML_PRESETS, SCIM_PRESETS, SamlPreset, ScimPreset, Snippet,
    SnippetValues, SsoAppPreset,
};

use super::{assert_current, code_block, code_list, inline, page, path, table};

const FOLDER: &str = "integrations/presets";
const ISSUER: &str = "https://id.example.org";

/// The part of a page about one preset.
struct Section {
    preset: &'static str,
    program: &'static str,
    heading: &'static str,
    blocks: Vec<String>,
}

#[test]
fn the_pages_of_presets_are_current() {
    let providers = Preset::ALL
        .into_iter()
        .filter(|preset| *preset != Preset::Oidc);
    let sections = PRESETS
        .iter()
        .map(single_sign_on)
        .chain(SAML_PRESETS.iter().map(saml))
        .chain(SCIM_PRESETS.iter().map(provisioning))
        .chain(providers.map(provider));
    let mut programs = BTreeMap::<_, Vec<_>>::new();
    for section in sections {
        programs.entry(section.preset).or_default().push(section);
    }
    let mut overview = Vec::new();
    for (preset, sections) in &programs {
        let program = sections[0].program;
        let blocks = sections
            .iter()
            .map(|section| format!("## {}\n\n{}", section.heading, section.blocks.join("\n\n")));
        assert_current(
            &format!("{FOLDER}/{preset}.md"),
            &page(program, &blocks.collect::<Vec<_>>()),
        );
        let headings: Vec<_> = sections.iter().map(|section| section.heading).collect();
        overview.push([format!("[{program}]({preset}.md)"), headings.join("; ")]);
    }
    let blocks = [
        "Apps without a preset can connect via [OpenID Connect](../../operations/sso.md), [SAML](../../operations/saml.md) or \
         [LDAP](../README.md).".to_owned(),
        table(["app", "presets"], overview),
    ];
    assert_current(
        &format!("{FOLDER}/README.md"),
        &page("Integrations: apps with a preset", &blocks),
    );
    let files = fs::read_dir(path(FOLDER)).expect("a folder").count();
    assert_eq!(
        files,
        programs.len() + 1,
        "docs/{FOLDER} has a page without a preset"
    );
}

fn single_sign_on(preset: &SsoAppPreset) -> Section {
    let name = if preset.title.is_empty() {
        "wiki"
    } else {
        preset.name
    };
    let url = format!("https://{name}.example.org");
    let app = SnippetValues {
        name,
        client_id: name,
        url: &url,
        secret: None,
        id_token_lifetime: Some(preset.id_token_lifetime).filter(|lifetime| !lifetime.is_empty()),
        takes_backchannel_logouts: true,
        issuer: ISSUER,
        authorities: PUBLIC_AUTHORITIES,
    };
    let snippet = Snippet::new(preset, &app);
    let address = if preset.needs_url() {
        format!(" --url {url}")
    } else {
        String::new()
    };
    let (heading, reference) = if preset.is_proxy() {
        (
            "Forward auth for apps without their own login",
            "[Forward authentication](../../reference/forward-auth.md) lists the headers that the app receives. \
          To serve Quorid itself, see [reverse proxies](../../operations/reverse-proxy.md).",
        )
    } else {
        (
            "Single sign-on with OpenID Connect (OIDC)",
            "Next: [roles and claims](../../reference/apis.md#claims), or \
          [troubleshooting](../../troubleshooting.md#an-app-does-not-work).",
        )
    };
    let redirect_uris = preset
        .redirect_uris
        .iter()
        .map(|uri| uri.replace("{url}", &url));
    let notes = snippet
        .notes
        .iter()
        .map(|note| format!("- {}", inline(note)));
    Section {
        preset: preset.name,
        program: preset.program(),
        heading,
        blocks: vec![
            "[Set up single sign-on](../../operations/sso.md). Then create the app and assign it to an existing group:".to_owned(),
            format!("    quorid app create {name} --preset {}{address} --group staff", preset.name),
            format!("This registers {} and prints the following settings, filled in with your values. {}:", code_list(redirect_uris), snippet.place),
            code_block(&snippet.settings),
            notes.collect::<Vec<_>>().join("\n"),
            reference.to_owned(),
        ],
    }
}

fn saml(preset: &SamlPreset) -> Section {
    Section {
        preset: preset.name,
        program: preset.title,
        heading: "Single sign-on with SAML",
        blocks: vec![
            format!("    quorid app create {0} --preset {0} --tenant TENANT --group staff", preset.name),
            format!("The tenant is {}. The command prints Quorid's metadata URL. {}", preset.tenant, inline(preset.steps)),
            format!("- Entity ID: `{}`\n- Assertion consumer service (ACS) URL: `{}`\n- Attributes: {}", preset.entity_id, preset.consumer, code_list(preset.attributes)),
            "The preset follows the service's documentation but has not been tested against the service. See [SAML](../../operations/saml.md) for all options.".to_owned(),
        ],
    }
}

fn provisioning(preset: &ScimPreset) -> Section {
    let name = preset.name;
    let user_name = if preset.needs_email {
        "email address"
    } else {
        "username"
    };
    let mut facts = vec![
        format!(
            "- If the app does not exist yet, first run `quorid service create {name}`. All users are provisioned until you \
                 [restrict it to groups](../../reference/access.md#everyone-or-groups)."
        ),
        format!("- The SCIM `userName` is the user's {user_name}."),
    ];
    if !preset.lacks.is_empty() {
        facts.push(format!("- Quorid [works around the SCIM features that the app does not support](../../reference/scim-targets.md#fallbacks): {}.", code_list(preset.lacks)));
    }
    facts.push("- The preset has only been tested against a mock. See the [preset notes](../../reference/scim-targets.md#presets).".to_owned());
    Section {
        preset: name,
        program: preset.title,
        heading: "SCIM provisioning",
        blocks: vec![
            format!(
                "Get the SCIM URL and a token from {}, and save the token in a file. These commands \
                 [provision](../../operations/provisioning.md#add-a-scim-target) everyone who has access to the app `{name}`:",
                preset.title
            ),
            format!(
                "    quorid provisioning create {name} --preset {name} --scim URL --secret-file token --paused\n    \
                     quorid provisioning plan {name}\n    quorid provisioning resume {name}"
            ),
            facts.join("\n"),
        ],
    }
}

/// The provider is not named after its preset, because an app on the same page may have that name.
fn provider(preset: Preset) -> Section {
    let name = preset.as_str();
    let (program, place) = if preset == Preset::Entra {
        ("Microsoft Entra ID (Azure AD)", " --tenant UUID")
    } else if preset.is_plain() {
        (preset.label(), " --issuer URL")
    } else {
        (preset.label(), "")
    };
    Section {
        preset: name,
        program,
        heading: "Use as an identity provider (federation)",
        blocks: vec![
            format!("{} The redirect URI is `{ISSUER}/login/callback/{name}-login`. Save the client secret in a file, and run:", inline(preset.registration())),
            format!("    quorid provider create {name}-login --preset {name}{place} --client-id ID --secret-file secret"),
            "Users can then [link their accounts or get new ones](../../operations/identity-providers.md#links). The preset has only been tested against a mock; \
             see the [preset notes](../../operations/identity-providers.md#add-a-provider).".to_owned(),
        ],
    }
}
