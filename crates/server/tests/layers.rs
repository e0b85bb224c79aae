//! Rules of the architecture that Cargo does not enforce: the dependencies that a manifest must not
//! get, the use of the standard library, and the documented log events.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

fn crates() -> PathBuf {
    let server = Path::new(env!("CARGO_MANIFEST_DIR"));
    server.parent().expect("crates/").to_owned()
}

/// Returns the dependencies of a crate in a release, without those that only builds, tests and the
/// fuzzer need.
fn dependencies(manifest: &Path) -> Vec<String> {
    let text = fs::read_to_string(manifest).expect("a Cargo.toml");
    let manifest: toml::Table = text.parse().expect("TOML");
    let table = manifest["dependencies"].as_table().expect("a table");
    let ships = |of: &toml::Value| of.get("optional").is_none();
    let shipped = table.iter().filter(|(_, of)| ships(of));
    shipped.map(|(name, _)| name.clone()).collect()
}

/// Crates without I/O, clock or randomness.
const PURE: [&str; 5] = ["directory", "oidc", "saml", "factors", "languages"];
/// The client interfaces, and the crate that they share.
const INTERFACES: [&str; 6] = ["frontend", "admin", "rpc", "ldap", "scim", "web"];

/// Returns the names of the crates with this dependency.
fn dependents(dependency: &str) -> Vec<String> {
    let folders = fs::read_dir(crates()).expect("a folder");
    let names = folders.map(|entry| entry.expect("an entry").file_name().display().to_string());
    let depends = |name: &String| {
        let all = dependencies(&crates().join(name).join("Cargo.toml"));
        all.iter().any(|name| name == dependency)
    };
    names.filter(depends).collect()
}

#[test]
fn each_engine_is_a_dependency_of_one_crate_only() {
    assert_eq!(dependents("openraft"), ["node"]);
    assert_eq!(dependents("redb"), ["storage"]);
}

/// Cargo refuses a dependency on a higher layer, because it would close a circle. These would not.
#[test]
fn no_crate_bypasses_a_layer() {
    for (names, forbidden) in [
        (
            &INTERFACES[..],
            &["quorid-node", "quorid-state", "quorid-storage"][..],
        ),
        (&["web", "cli"], &["quorid-rpc"]),
        (&["service"], &["tonic", "prost", "axum", "rustls"]),
        (&["service", "node", "state"], &["quorid-api"]),
        (&PURE, &["tokio", "quorid-api", "quorid-storage"]),
        (&["api", "storage"], &["quorid-directory"]),
    ] {
        for dependency in forbidden {
            let dependents = dependents(dependency);
            assert!(!dependents.is_empty(), "{dependency} has another name");
            for name in dependents {
                assert!(!names.contains(&&*name), "{name} depends on {dependency}");
            }
        }
    }
}

#[test]
fn the_ban_on_clocks_covers_every_crate_of_the_server() {
    let parts = dependencies(&crates().join("server/Cargo.toml"));
    let parts = parts.iter().filter_map(|part| part.strip_prefix("quorid-"));
    for name in parts.filter(|part| !["api", "storage"].contains(part)) {
        let rules = fs::read_to_string(crates().join(name).join("clippy.toml"));
        assert!(
            rules.is_ok_and(|text| text.contains("SystemTime")),
            "{name}"
        );
    }
}

/// A source file, with the modules and crates that it imports.
struct Source {
    path: String,
    text: String,
    /// Full paths of the modules and items that the file imports, such as `std::fs::File`.
    imports: Vec<String>,
}

impl Source {
    fn read(root: &Path, path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("a file of source");
        let code = text.lines().filter(|line| !line.trim().starts_with("//"));
        let code: String = code.flat_map(|line| [line.trim(), "\n"]).collect();
        let text = without_strings(&code);
        let mut imports = Vec::new();
        for statement in text.split(';') {
            let tree = statement.rsplit_once("use ").map(|(_, tree)| tree);
            flatten("", tree.unwrap_or_default(), &mut imports);
        }
        let path = path.strip_prefix(root).expect("below src/");
        let path = path.to_string_lossy().into_owned();
        Self {
            path,
            text,
            imports,
        }
    }

    /// Returns true if the source file uses a module such as `std::fs`, or a crate such as
    /// `axum`.
    fn names(&self, module: &str) -> bool {
        let inside = format!("{module}::");
        let imported = |path: &String| path == module || path.starts_with(&inside);
        self.imports.iter().any(imported)
            || self.text.match_indices(&inside).any(|(at, _)| {
                let before = self.text[..at].chars().next_back();
                before.is_none_or(|c| !c.is_alphanumeric() && !"_:".contains(c))
            })
    }
}

/// Removes string literals from code, because the log filters in them name modules of libraries.
fn without_strings(code: &str) -> String {
    let code = code.replace(r#"'"'"#, "");
    let mut kept = String::with_capacity(code.len());
    let (mut chars, mut inside) = (code.chars(), false);
    while let Some(c) = chars.next() {
        match c {
            '\\' => drop(chars.next()),
            '"' => inside = !inside,
            _ if inside => {}
            _ => kept.push(c),
        }
    }
    assert!(!inside, "a quote that is not closed");
    kept
}

/// Splits a Rust `use` tree into full paths. `crate::{a, b::{c, d}}` gives three paths.
fn flatten(prefix: &str, tree: &str, paths: &mut Vec<String>) {
    let tree = tree.trim();
    let Some((head, branches)) = tree.strip_suffix('}').and_then(|tree| tree.split_once('{'))
    else {
        let name = tree.split(" as ").next().unwrap_or_default();
        if !name.is_empty() {
            paths.push(format!("{prefix}{name}"));
        }
        return;
    };
    let prefix = format!("{prefix}{head}");
    let (mut depth, mut begin) = (0, 0);
    for (at, c) in branches.char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                flatten(&prefix, &branches[begin..at], paths);
                begin = at + 1;
            }
            _ => {}
        }
    }
    flatten(&prefix, &branches[begin..], paths);
}

#[test]
fn imports_are_read_in_full() {
    let mut paths = Vec::new();
    flatten("", "crate::{a, b::{c, d}, e::f as g}", &mut paths);
    assert_eq!(
        paths,
        ["crate::a", "crate::b::c", "crate::b::d", "crate::e::f"]
    );
}

/// Returns all files below a folder, without build output.
fn files(folder: PathBuf) -> Vec<PathBuf> {
    let (mut files, mut folders) = (Vec::new(), vec![folder]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            let found = if path.is_dir() {
                &mut folders
            } else {
                &mut files
            };
            found.push(path);
        }
    }
    files
}

/// Returns the source files of a crate, without its tests.
fn sources(name: &str) -> Vec<Source> {
    let root = crates().join(name).join("src");
    let files = files(root.clone());
    let mut sources: Vec<_> = files
        .iter()
        .filter(|path| path.extension().is_some_and(|end| end == "rs"))
        .map(|path| Source::read(&root, path))
        .collect();
    sources.retain(|source| !source.path.contains("tests"));
    assert!(!sources.is_empty(), "no files in {name}");
    sources
}

fn is_in(path: &str, layer: &str) -> bool {
    path.strip_prefix(layer)
        .is_some_and(|rest| rest.starts_with('/') || rest.starts_with('.'))
}

#[test]
fn what_commands_share_imports_no_command() {
    let mut shared = sources("cli");
    shared.retain(|source| is_in(&source.path, "shared"));
    assert!(shared.len() > 20, "{} files", shared.len());
    for source in shared {
        assert!(!source.names("crate::commands"), "{}", source.path);
    }
}

#[test]
fn modules_are_laid_out_in_one_way() {
    let top = crates().parent().expect("the repository").to_owned();
    let mut seen = 0;
    for folder in ["crates", "sim", "fuzz"] {
        for path in files(top.join(folder)) {
            if path.extension().is_none_or(|end| end != "rs") {
                continue;
            }
            seen += 1;
            let place = path.display();
            assert!(
                !path.ends_with("mod.rs"),
                "{place}: write foo.rs beside foo/"
            );
            let text = fs::read_to_string(&path).expect("a file of source");
            let moved = text.lines().any(|line| line.trim().starts_with("#[path"));
            assert!(!moved, "{place}: a module's file must have its name");
        }
    }
    assert!(seen > 200, "{seen} files");
}

/// A drill closes the network of `runtime::egress`, so no sender may connect past it.
#[test]
fn only_the_network_seam_opens_connections() {
    let parts = dependencies(&crates().join("server/Cargo.toml"));
    let parts = parts.iter().filter_map(|name| name.strip_prefix("quorid-"));
    let mut connecting = Vec::new();
    // `api` is the client library.
    for name in parts.chain(["server"]).filter(|name| *name != "api") {
        for source in sources(name) {
            let code = source.text.split("#[cfg(test)]\nmod tests {").next();
            let code = code.unwrap_or_default();
            let ways = [
                "TcpStream::connect",
                "TcpSocket",
                "UdpSocket",
                "lookup_host",
                "connect_tokio1",
                "SmtpTransport",
            ];
            if ways.iter().any(|way| code.contains(way)) {
                assert!(code.contains("check_egress"), "{}", source.path);
                connecting.push(format!("{name}/{}", source.path));
            }
        }
    }
    connecting.sort();
    assert_eq!(connecting, ["outbound/email/smtp.rs", "runtime/seams.rs"]);
}

/// Standard modules and crates that open files. Clippy can forbid single functions, but not a
/// module.
const FILES: [&str; 3] = ["std::fs", "tokio::fs", "rustix::fs"];

#[test]
fn the_path_of_a_request_opens_no_files() {
    let names = [
        &PURE[..],
        &INTERFACES,
        &["api", "formats", "service", "node", "state"],
    ];
    let all = names.concat().into_iter().flat_map(sources).chain(ports());
    // The client library reads certificates and keys.
    for source in all.filter(|source| source.path != "pem.rs") {
        for module in FILES {
            assert!(!source.names(module), "{} names {module}", source.path);
        }
    }
}

/// Levels below the oldest served one only replay old entries.
#[test]
fn only_the_rules_and_the_state_know_old_feature_levels() {
    let allowed = [
        "BASE",
        "EVENTS",
        "OLDEST_SERVED",
        "SAFE_DEFAULTS",
        "SUPPORTED",
        "default",
    ];
    for entry in fs::read_dir(crates()).expect("a folder") {
        let name = entry.expect("an entry").file_name().display().to_string();
        if name == "directory" || name == "state" {
            continue;
        }
        for path in files(crates().join(name).join("src")) {
            let text = fs::read_to_string(&path).unwrap_or_default();
            for rest in text.split("FeatureLevel::").skip(1) {
                let is_allowed = allowed.iter().any(|level| rest.starts_with(level));
                assert!(is_allowed, "{}: {rest:.30}", path.display());
            }
        }
    }
}

/// The tasks in `serve` may run on the thread of consensus.
#[test]
fn a_running_server_uses_files_only_through_the_thread_pool() {
    let calls = [
        "AtomicFileWriter",
        "exists()",
        ".is_dir()",
        ".is_file()",
        ".metadata()",
        ".read_dir()",
        ".canonicalize()",
    ];
    let uses_files = |source: &Source| {
        FILES.iter().any(|module| source.names(module))
            || calls.iter().any(|call| source.text.contains(call))
    };
    let users = sources("server")
        .into_iter()
        .filter(|source| source.path.starts_with("serve/") && uses_files(source));
    let mut paths: Vec<_> = users.map(|source| source.path).collect();
    paths.sort();
    assert_eq!(paths, ["serve/backups/folder.rs", "serve/events/files.rs"]);
}

#[test]
fn the_pure_crates_do_not_reach_the_operating_system() {
    for source in PURE.into_iter().flat_map(sources) {
        for module in ["std::net", "std::thread", "std::env", "std::process"] {
            assert!(!source.names(module), "{} names {module}", source.path);
        }
    }
}

fn ports() -> Vec<Source> {
    let mut sources = sources("net");
    sources.retain(|source| is_in(&source.path, "ports"));
    sources
}

#[test]
fn only_one_module_of_the_ports_knows_http() {
    let ports = ports();
    let knows = |source: &Source| {
        let libraries = ["axum", "http_body", "hyper", "hyper_util"];
        libraries.iter().any(|library| source.names(library))
    };
    let knowing: Vec<_> = ports.iter().filter(|source| knows(source)).collect();
    assert!(!knowing.is_empty());
    for source in knowing {
        assert!(is_in(&source.path, "ports/http"), "{}", source.path);
    }
}

#[test]
fn console_and_single_sign_on_meet_only_in_shared_modules() {
    let sources = sources("web");
    for (module, forbidden) in [
        ("console", &["crate::sso"][..]),
        ("sso", &["crate::console"]),
        ("login", &["crate::console", "crate::sso"]),
        ("html", &["crate::console", "crate::sso", "crate::login"]),
    ] {
        assert!(
            sources.iter().any(|source| is_in(&source.path, module)),
            "{module}"
        );
        for source in sources.iter().filter(|source| is_in(&source.path, module)) {
            let named = forbidden.iter().find(|name| source.names(name));
            assert_eq!(named, None, "{}", source.path);
        }
    }
}

#[test]
fn no_interface_has_a_planted_bug() {
    for source in INTERFACES.into_iter().flat_map(sources) {
        assert!(!source.text.contains("is_planted"), "{}", source.path);
    }
}

#[test]
fn every_log_event_is_in_the_table_of_the_documentation() {
    let mut source = String::new();
    let logging = dependents("tracing");
    for name in logging.iter().filter(|name| *name != "cli") {
        for path in files(crates().join(name).join("src")) {
            source += &fs::read_to_string(path).expect("a file of source");
        }
    }
    let page = crates().with_file_name("docs/operations/monitoring.md");
    let page = fs::read_to_string(page).expect("the page");
    let table = page.split("| Event |").nth(1).expect("a table");
    let first_column = table.lines().filter_map(|line| line.split('|').nth(1));
    let documented = first_column.flat_map(|names| names.split('`').skip(1).step_by(2));
    let documented: BTreeSet<_> = documented.collect();
    let logged = source.split("event = \"").skip(1);
    let logged: BTreeSet<_> = logged.filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(logged, documented);
}

#[test]
fn every_url_in_the_templates_gets_the_prefix() {
    let templates: String = files(crates().join("web/templates"))
        .iter()
        .map(|path| fs::read_to_string(path).expect("a template"))
        .collect();
    for attribute in [" href=\"", " action=\"", " src=\"", " srcset=\"", "; url="] {
        assert!(templates.contains(attribute), "{attribute}");
        for value in templates.split(attribute).skip(1) {
            assert!(
                value.starts_with("{{ self.url(") || value.starts_with('#'),
                "{value:.40}"
            );
        }
    }
}
