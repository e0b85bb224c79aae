//! Tests of syncs from untidy directories: a live source, `quorid migrate ldap`, and an HR file.

mod controller;
mod convergence;
mod domain;
mod facts;
mod live;

use serde_json::Value;

use self::{controller::Controller, domain::Domain, facts::Facts};
use crate::directory::{CliTestCluster, words};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Live,
    Migration,
    File,
}

/// A cluster with a dynamic group `sales`, and two replicas of the directory that it follows.
struct Site {
    kind: Kind,
    cluster: CliTestCluster,
    controllers: [Controller; 2],
}

/// The JSON output of a sync.
#[derive(Debug, PartialEq)]
struct Said {
    code: Option<i32>,
    /// The last line of standard output.
    summary: Value,
    /// The losses, warnings and errors.
    rest: Vec<String>,
}

impl Site {
    async fn start(kind: Kind) -> Self {
        let cluster = CliTestCluster::start().await;
        let controllers = [
            Controller::start("dc1").await,
            Controller::start("dc2").await,
        ];
        cluster.succeed(&words(
            "group create sales --set member_rule=department=Sales",
        ));
        if kind == Kind::Live {
            let [first, second] = controllers.each_ref().map(|controller| &controller.url);
            let add =
                format!("source add corp {first} {second} --without-tls --paused --skip-test");
            cluster.succeed(&words(&add));
        }
        Self {
            kind,
            cluster,
            controllers,
        }
    }

    /// Gives both replicas and the HR file this content.
    fn publish(&self, domain: &Domain) {
        for controller in &self.controllers {
            controller.serve(domain);
        }
        self.cluster.write_file("staff.csv", &domain.to_csv());
    }

    fn sync(&self, options: &str) -> Said {
        let command = match self.kind {
            Kind::Live => "source sync corp".to_owned(),
            Kind::Migration => format!("migrate ldap {} --without-tls", self.controllers[0].url),
            Kind::File => format!(
                "import {} --sync hr",
                self.cluster.file("staff.csv").display()
            ),
        };
        let output = self.cluster.run(&words(
            format!("{command} --output json {options}").trim_end(),
        ));
        let [results, errors] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        let mut results: Vec<_> = results.lines().collect();
        let summary = results
            .pop()
            .and_then(|line| serde_json::from_str(line).ok());
        let losses = results
            .into_iter()
            .filter(|line| line.contains(r#""groups":"#));
        Said {
            code: output.status.code(),
            summary: summary.unwrap_or_else(|| panic!("{errors}")),
            rest: losses.chain(errors.lines()).map(str::to_owned).collect(),
        }
    }

    async fn facts(&self) -> Facts {
        Facts::read(&self.cluster.cluster.admin().expect("a client")).await
    }
}

impl Said {
    fn contains(&self, text: &str) -> bool {
        self.summary.to_string().contains(text) || self.rest.iter().any(|line| line.contains(text))
    }
}
