//! Generates Rust types and services from the protobuf files in `proto/`. Needs no `protoc`.

mod calls;
mod methods;

use std::{env, error::Error, fs, path::PathBuf};

#[expect(clippy::print_stdout, reason = "Cargo reads instructions from it")]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let mut paths = Vec::new();
    for entry in fs::read_dir("proto/quorid/v1")? {
        paths.push(entry?.path());
    }
    paths.sort();
    let mut compiler = protox::Compiler::new(["proto"])?;
    compiler
        .include_imports(true)
        .include_source_info(true)
        .open_files(paths)?;
    let files = compiler.file_descriptor_set();
    let out = PathBuf::from(env::var("OUT_DIR")?);
    // Unlike `files`, the encoded form has the options of `json.proto`.
    fs::write(
        out.join("descriptors.bin"),
        compiler.encode_file_descriptor_set(),
    )?;
    fs::write(out.join("methods.rs"), methods::table(&files))?;
    fs::write(
        out.join("bulk.rs"),
        methods::bulk_paths(&compiler.descriptor_pool()),
    )?;
    fs::write(
        out.join("calls.rs"),
        calls::implementations(&compiler.descriptor_pool()),
    )?;
    let mut config = tonic_prost_build::Config::new();
    config.enable_type_names();
    tonic_prost_build::configure()
        .bytes(".quorid.v1.BackupRows")
        // The protobuf messages in this list contain secrets, so they get no `Debug`
        // implementation, which would print them.
        .skip_debug([
            ".quorid.v1.ApplyBundleRequest",
            ".quorid.v1.ApplyDocumentRequest",
            ".quorid.v1.BackupSecret",
            ".quorid.v1.Bundle",
            ".quorid.v1.ChangeCertificatesRequest",
            ".quorid.v1.ChangeSiteRequest",
            ".quorid.v1.ControlReceiverRequest",
            ".quorid.v1.ControlReceiverRequest.control",
            ".quorid.v1.ImportClientSecretRequest",
            ".quorid.v1.ImportCredentialsRequest",
            ".quorid.v1.ImportCredentialsRequest.person",
            ".quorid.v1.ImportFileRequest",
            ".quorid.v1.ImportRealmRequest",
            ".quorid.v1.ImportedCredentials",
            ".quorid.v1.Invitation",
            ".quorid.v1.PlanItem",
            ".quorid.v1.SaveProviderRequest",
            ".quorid.v1.ServiceAccount",
            ".quorid.v1.CreateServiceAccountRequest",
            ".quorid.v1.UpdateServiceAccountRequest",
            ".quorid.v1.ListServiceAccountsResponse",
            ".quorid.v1.User",
            ".quorid.v1.CreateUserRequest",
            ".quorid.v1.UpdateUserRequest",
            ".quorid.v1.ListUsersResponse",
            ".quorid.v1.SetSourceRequest",
            ".quorid.v1.CreateProviderRequest",
            ".quorid.v1.CreateSourceRequest",
            ".quorid.v1.CreateTargetRequest",
            ".quorid.v1.SetTargetSecretRequest",
            ".quorid.v1.TargetWithSecret",
            ".quorid.v1.UpdateAcmeRequest",
            ".quorid.v1.UpdateBackupsRequest",
            ".quorid.v1.UpdateEmailRequest",
            ".quorid.v1.UpdateProviderRequest",
            ".quorid.v1.UpdateSourceRequest",
            ".quorid.v1.UpdateTargetRequest",
            ".quorid.v1.CreateClientSecretRequest",
            ".quorid.v1.CreateClientSecretResponse",
            ".quorid.v1.ImportUserCredentialsRequest",
            ".quorid.v1.CreateTokenRequest",
            ".quorid.v1.CreateTokenResponse",
            ".quorid.v1.CreatePasswordLinkRequest",
            ".quorid.v1.CreatePasswordLinkResponse",
        ])
        .compile_fds_with_config(files, config)?;
    Ok(())
}
