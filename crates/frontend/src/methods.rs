//! Names of the gRPC services and methods on the client port, read from the compiled descriptors.

use std::{collections::BTreeSet, sync::LazyLock};

use prost::Message as _;
use prost_types::{FileDescriptorSet, ServiceDescriptorProto};

/// Descriptors of all gRPC services on the client port. The descriptors of server reflection are
/// missing, because the reflection library adds them.
pub const DESCRIPTORS: [&[u8]; 3] = [
    quorid_api::FILE_DESCRIPTOR_SET,
    // Descriptors of the messages in the details of gRPC errors. Tools such as `grpcurl` need them
    // to print these details.
    tonic_types::pb::FILE_DESCRIPTOR_SET,
    tonic_health::pb::FILE_DESCRIPTOR_SET,
];

/// Names of the gRPC services of the public API, such as `quorid.v1.Accounts`.
pub static API_SERVICES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let described = services(quorid_api::FILE_DESCRIPTOR_SET);
    described.map(|(name, _)| name).collect()
});

/// Names of all gRPC methods on the client port, such as `quorid.v1.Accounts/GetAccount`.
pub static METHODS: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let described = DESCRIPTORS.into_iter().flat_map(services);
    let named = |(service, description): (String, ServiceDescriptorProto)| {
        let methods = description.method.into_iter();
        methods.map(move |method| format!("{service}/{}", method.name()))
    };
    described.flat_map(named).collect()
});

fn services(descriptors: &[u8]) -> impl Iterator<Item = (String, ServiceDescriptorProto)> {
    let set =
        FileDescriptorSet::decode(descriptors).expect("the descriptors are part of the build");
    set.file.into_iter().flat_map(|file| {
        let package = file.package().to_owned();
        let services = file.service.into_iter();
        services.map(move |service| (format!("{package}.{}", service.name()), service))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn streaming_methods_are_recognized_by_name() {
        // gRPC streams that only admins and user managers can open.
        const OF_FEW: [&str; 2] = ["quorid.v1.Changes/WatchChanges", "quorid.v1.Cluster/Backup"];
        let metrics = Metrics::new();
        for (service, description) in DESCRIPTORS.into_iter().flat_map(services) {
            for method in description.method {
                let named = metrics.method(&format!("/{service}/{}", method.name()));
                let is_open = method.server_streaming() && !OF_FEW.contains(&named.name());
                assert_eq!(named.is_stream(), is_open, "{}", named.name());
            }
        }
    }

    #[test]
    fn services_and_methods_have_the_names_that_callers_use() {
        assert!(API_SERVICES.contains(&"quorid.v1.Accounts".to_owned()));
        for name in [
            "quorid.v1.Accounts/GetAccount",
            "quorid.v1.Cluster/WatchCluster",
            "grpc.health.v1.Health/Check",
        ] {
            assert!(METHODS.contains(name), "{name} in {:?}", *METHODS);
        }
    }
}
