//! Web console pages with which admins change the members of the Raft cluster. Only the leader can
//! make these changes. Each change needs the admin's password, so that nobody else can make it at
//! an unattended browser.

use http::StatusCode;
use quorid_frontend::servers::view;
use quorid_net::named_server::check_name;
use quorid_service::{ClusterMember, ObservedCluster, ServiceError};

use crate::{
    console::{Reply, authentication::confirmation, not_found_page, visit::Visit},
    html::{
        page::{HtmlFormField, Page, PageForm, PageSection},
        problem,
    },
    url::Url,
};

/// Change of a server in the Raft cluster that an admin can make in the web console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClusterAction {
    /// Make the chosen server the leader of the Raft cluster.
    Lead,
    /// Remove the chosen server from the Raft cluster.
    Remove,
}

/// Shows the form to confirm a change of a cluster member, or makes the change.
pub(crate) async fn change(
    visit: &Visit,
    name: &str,
    change: ClusterAction,
) -> Result<Reply, ServiceError> {
    let cluster = visit.service().cluster().watch().borrow().clone();
    let Some(member) = cluster.member_named(name) else {
        return Ok(Reply::Page(not_found_page(visit)));
    };
    if !visit.is_form_submission() {
        return Ok(confirmation_page(visit, &cluster, member, change).into());
    }
    let execute = async {
        let caller = confirmation::caller(visit)?;
        let cluster = visit.service().cluster();
        match change {
            ClusterAction::Lead => cluster
                .transfer_leadership(&caller, Some(name))
                .await
                .map(|_| "leads"),
            ClusterAction::Remove => cluster
                .remove_server(&caller, name)
                .await
                .map(|_| "removed"),
        }
    };
    match Box::pin(execute).await {
        Ok(keyword) => Ok(Reply::To(Url::Cluster.done(keyword))),
        Err(error) => {
            // A leader hands over instead of removing itself, so reload the cluster state for the
            // link to the new leader.
            let cluster = visit.service().cluster().watch().borrow().clone();
            let page = confirmation_page(visit, &cluster, member, change);
            Ok(page.service_error(&error).into())
        }
    }
}

/// Creates the page that asks to confirm a change. On a follower, it links to the same page on the
/// leader instead.
fn confirmation_page(
    visit: &Visit,
    cluster: &ObservedCluster,
    member: &ClusterMember,
    change: ClusterAction,
) -> Page {
    let name = &member.server.name;
    let (title, url, submit, lead) = match change {
        ClusterAction::Lead => {
            let lead = "The leader hands over immediately. Changes are delayed by a few milliseconds, but none are \
                lost.";
            (
                format!("Make {name} the leader?"),
                Url::LeadServer(name),
                "Make leader",
                lead.to_owned(),
            )
        }
        ClusterAction::Remove => {
            let cost = view(cluster).cost_of_removal(name);
            let cost = cost.map_or_else(String::new, |cost| problem::sentence(&cost) + " ");
            let lead = format!(
                "{cost}The server shuts down once it is removed. Its data directory and certificates cannot be used again."
            );
            (
                format!("Remove {name}?"),
                Url::RemoveServer(name),
                "Remove server",
                lead,
            )
        }
    };
    let page = Page::new(title).link("Cancel", Url::Server(name));
    if !cluster.leads() {
        let text = "Only the leader can change the members of the cluster.";
        let section = PageSection::default().lead(format!("{lead} {text}"));
        let page = page.section(section);
        return match cluster.leader_member() {
            Some(leader) => {
                let to = url.at(&leader.server.client_address);
                page.link(
                    &format!("Continue on the leader, {}", leader.server.name),
                    to,
                )
            }
            None => page.error(
                StatusCode::SERVICE_UNAVAILABLE,
                "There is currently no leader. Reload the page in a moment.",
            ),
        };
    }
    let form = PageForm {
        fields: confirmation::field(visit).into_iter().collect(),
        is_danger: change == ClusterAction::Remove,
        ..PageForm::new(url, submit)
    };
    page.section(PageSection::default().lead(lead).form(form))
}

/// Creates the page that shows the command to invite a new server. The invitation needs the CA key,
/// which no server has, so the web console cannot invite servers itself.
pub(crate) fn invite(visit: &Visit) -> Result<Reply, ServiceError> {
    let is_form = visit.is_form_submission();
    let text = |name| {
        if is_form {
            visit.form.get(name).trim()
        } else {
            visit.query.get(name).trim()
        }
    };
    let name = text("name");
    let replaced = text("replace");
    let votes = text("votes");
    let mut name_field = HtmlFormField::new("name", "Name of the new server", name)
        .with_help("Lower-case letters, digits and hyphens, for example s4.")
        .required();
    let help = "The name of a server that was lost or will be removed. Leave it empty to add a \
                server without replacing one.";
    let mut replace_field =
        HtmlFormField::new("replace", "Server to replace", replaced).with_help(help);
    let page = Page::new("Invite a server").link("All servers", Url::Cluster);
    if is_form {
        let cluster = visit.service().cluster().watch().borrow().clone();
        if let Err(bad) = check_name(name) {
            name_field.error = Some(problem::sentence(&bad.to_string()));
        } else if cluster.member_named(name).is_some() && name != replaced {
            name_field.error = Some(format!("The cluster already has a server named {name}."));
        }
        if !replaced.is_empty() && cluster.member_named(replaced).is_none() {
            replace_field.error = Some("The cluster has no server with that name.".to_owned());
        }
        if name_field.error.is_none() && replace_field.error.is_none() {
            let mut command = format!("quorid cluster invite {name}");
            match (replaced, votes) {
                ("", "no") => command += " --learner",
                ("", _) => {}
                (replaced, _) => command += &format!(" --replace {replaced}"),
            }
            return Ok(Reply::Page(page.section(invitation_section(name, command))));
        }
    }
    let learner = "no: it only answers reads, for example at a distant site";
    let voter_field =
        HtmlFormField::new("votes", "Voter", votes).with_choices([("yes", "yes"), ("no", learner)]);
    let fields = vec![name_field, replace_field, voter_field];
    let form = PageForm::new(Url::Invite, "Show command").fields(fields);
    Ok(page.form(form).into())
}

fn invitation_section(name: &str, command: String) -> PageSection {
    let lead = format!(
        "Run this command on the host that has the cluster's CA key. The servers do not have \
         that key, so a compromised server cannot add other servers. The command prints a join \
         command with a one-time token. Run the join command on the new host. {name} becomes a \
         member as soon as it has a copy of the directory."
    );
    PageSection::new(&format!("Invite {name}"))
        .lead(lead)
        .setting("Command", command)
}
