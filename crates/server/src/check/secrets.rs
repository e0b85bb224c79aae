//! Checks the file of the cluster secrets.

use std::{io::ErrorKind, path::Path};

use quorid_node::secrets::{ADVICE, find};
use quorid_storage::{Disk, remedy, secret_candidates};

use super::DataDirectoryProblem;

const START_ADVICE: &str =
    "start the server: it finds the secret, rewrites the file and keeps any damaged copy";
const RENAME_ADVICE: &str = "rename the file to cluster-secrets.old: the server will still look there when it needs a \
     secret";

/// Reports a problem if the file is unreadable or is missing the secret with `fingerprint`, which
/// the state refers to. `fingerprint` is `None` if the state needs no secret or is unreadable.
pub(super) fn check(
    path: &Path,
    disk: &dyn Disk,
    fingerprint: Option<[u8; 16]>,
) -> Option<DataDirectoryProblem> {
    let problem = |what: String, remedy: &str| Some(DataDirectoryProblem::new(what, remedy));
    let what = match disk.cluster_secrets() {
        Ok(stored) => {
            // Without a fingerprint, a readable file is no problem.
            let fingerprint = fingerprint?;
            if find(stored, fingerprint).is_some() {
                return None;
            }
            "the cluster-secrets file is missing, or does not contain the secret that single sign-on and \
             authenticator apps need".to_owned()
        }
        Err(error) if error.kind() == ErrorKind::InvalidData => error.to_string(),
        Err(error) => return problem(error.to_string(), remedy(&error, /* is_alone */ false)),
    };
    // The advice depends on whether the secret survives in the damaged file or in a copy of it.
    match fingerprint {
        Some(fingerprint) if find(secret_candidates(path), fingerprint).is_some() => {
            problem(what, START_ADVICE)
        }
        Some(_) => problem(what, ADVICE),
        None => problem(what, RENAME_ADVICE),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorid_oidc::ClusterSecret;
    use quorid_storage::DataDirectory;

    use super::*;

    #[test]
    fn every_flipped_bit_is_reported_and_a_start_is_advised_only_if_it_helps() {
        let folder = tempfile::tempdir().expect("a folder");
        let disk = DataDirectory::open(folder.path()).expect("opened");
        let advice = |fingerprint| {
            check(folder.path(), &disk, fingerprint)
                .map_or_else(String::new, |problem| problem.remedy)
        };
        let [own, other] = [7, 9].map(|byte| Some(ClusterSecret::new([byte; 32]).fingerprint()));
        assert_eq!([None, own].map(advice), ["", ADVICE]);
        disk.save_cluster_secrets(&[[7; 32]]).expect("written");
        assert_eq!([None, own, other].map(advice), ["", "", ADVICE]);

        let file = folder.path().join("cluster-secrets");
        let whole = fs::read(&file).expect("read");
        for bit in 0..8 * whole.len() {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            fs::write(&file, damaged).expect("written");
            assert_eq!(advice(own), START_ADVICE, "{bit}");
        }
        assert_eq!([None, other].map(advice), [RENAME_ADVICE, ADVICE]);
    }
}
