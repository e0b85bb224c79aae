//! Simulates a cluster after the loss of its majority: it has a new ID, and its revisions are
//! beyond those in any request ID from the original cluster.

use std::fs;

use quorid_api::proto::AddServerRequest;
use quorid_net::named_server::NamedServer;
use tokio::process::Command;

use super::{
    IntoTestbedIoError as _, Placement, START_TIMEOUT, Testbed, TestbedError, TestbedResult,
};

impl Testbed {
    /// Makes a new cluster from the data of the last server, which then leads. The others join it
    /// with empty disks.
    pub(super) async fn rebuild(&mut self) -> TestbedResult {
        let survivor = self.len() - 1;
        self.wait_applied(survivor, 1, START_TIMEOUT).await?;
        self.stop_all().await?;
        let Placement::Local(local) = &self.placement else {
            return Err(TestbedError::ProgramOfStage);
        };
        let program = &local.programs[survivor];
        let data = local.layout.data_dir(self.name(survivor));
        let mut recover = Command::new(program);
        recover.args(["recover", "--yes"]).arg(&data);
        let output = recover.output().await.or_cannot("start", program)?;
        if !output.status.success() {
            return Err(TestbedError::Driver {
                line: "quorid recover".to_owned(),
                status: output.status.to_string(),
                said: String::from_utf8_lossy(&output.stderr).into_owned(),
            });
        }
        // `quorid recover` leaves the folder `replaced` behind. It is removed, because a later
        // restore would refuse to overwrite it.
        let replaced = data.join("replaced");
        fs::remove_dir_all(&replaced).or_cannot("remove", &replaced)?;
        self.admin = self.admin()?;
        self.start(survivor).await?;
        self.wait_ready(START_TIMEOUT).await?;
        for server in 0..survivor {
            self.join(server).await?;
        }
        self.wait_ready(START_TIMEOUT).await.map(drop)
    }

    /// Empties the disk of a stopped server, and configures it to join a cluster. Returns its
    /// addresses.
    pub fn prepare_to_join(&self, server: usize) -> TestbedResult<NamedServer> {
        let Placement::Local(local) = &self.placement else {
            return Err(TestbedError::ProgramOfStage);
        };
        local.wipe(server)?;
        let joining = self.node(server).server.clone();
        let mut config = local.layout.read_config(&joining.name)?;
        config.remove("initial_servers");
        config.remove("form_alone");
        config.insert("join".to_owned(), true.into());
        config.insert(
            "client_address".to_owned(),
            joining.client_address.clone().into(),
        );
        config.insert(
            "peer_address".to_owned(),
            joining.peer_address.clone().into(),
        );
        let path = local.layout.config(&joining.name);
        fs::write(&path, config.to_string()).or_cannot("write", &path)?;
        Ok(joining)
    }

    async fn join(&mut self, server: usize) -> TestbedResult {
        let joining = self.prepare_to_join(server)?;
        let since = std::time::SystemTime::now();
        self.start(server).await?;
        self.wait_event(since, START_TIMEOUT, |event| {
            event.server == server && event.is("listening")
        })
        .await?;
        let request = AddServerRequest {
            server_name: joining.name,
            client_address: joining.client_address,
            peer_address: joining.peer_address,
            learner: false,
        };
        self.admin
            .with_deadline(START_TIMEOUT)
            .add_server(request)
            .await?;
        Ok(())
    }
}
