//! A picture of a user's access: the user, the groups, and what each group gives.

use std::fmt::Write as _;

use super::Avatar;

/// Three columns of boxes, with lines between them.
#[derive(Debug)]
pub(crate) struct AccessMap {
    pub(super) columns: [Column; 3],
    /// Number of boxes in the longest column. Shorter columns spread their boxes over the same
    /// height.
    pub(super) rows: usize,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: &'static str,
    pub(super) nodes: Vec<Node>,
    /// SVG path of the lines from the previous column, on a canvas that is 1 wide and `rows` high.
    pub(super) edges: String,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(super) name: String,
    pub(super) avatar: Avatar,
    /// Names of the boxes whose lines end here, for screen readers and narrow screens.
    pub(super) via: String,
}

impl Node {
    pub(crate) fn new(name: &str, avatar: Avatar) -> Self {
        Self {
            name: name.to_owned(),
            avatar,
            via: String::new(),
        }
    }
}

impl AccessMap {
    /// Lays out the groups of a user, each with its apps. Apps with the same name share a box.
    pub(crate) fn new(
        [user_heading, groups_heading, apps_heading]: [&'static str; 3],
        user: Node,
        groups: Vec<(Node, Vec<Node>)>,
    ) -> Self {
        let mut group_nodes = Vec::new();
        let mut apps: Vec<Node> = Vec::new();
        // Like `memberships` below, this has a pair of box positions for each line: left, then
        // right.
        let mut grants = Vec::new();
        for (group, granted) in groups {
            for app in granted {
                let known = apps.iter().position(|known| known.name == app.name);
                let at = known.unwrap_or(apps.len());
                match known {
                    Some(_) => apps[at].via += ", ",
                    None => apps.push(app),
                }
                apps[at].via += &group.name;
                grants.push((group_nodes.len(), at));
            }
            group_nodes.push(group);
        }
        let rows = group_nodes.len().max(apps.len()).max(1);
        let memberships: Vec<_> = (0..group_nodes.len()).map(|group| (0, group)).collect();
        let to_groups = edges(&memberships, [1, group_nodes.len()], rows);
        let to_apps = edges(&grants, [group_nodes.len(), apps.len()], rows);
        let column = |name, nodes, edges| Column { name, nodes, edges };
        Self {
            columns: [
                column(user_heading, vec![user], String::new()),
                column(groups_heading, group_nodes, to_groups),
                column(apps_heading, apps, to_apps),
            ],
            rows,
        }
    }
}

/// Draws a curve for each pair of box positions. `left` and `right` are the numbers of boxes in the
/// two columns.
fn edges(pairs: &[(usize, usize)], [left, right]: [usize; 2], rows: usize) -> String {
    // The vertical centre of a box is (at + 0.5) * rows / count.
    let middle = |at: usize, count: usize| {
        let hundredths = (2 * at + 1) * rows * 50 / count;
        format!("{}.{:02}", hundredths / 100, hundredths % 100)
    };
    let mut path = String::new();
    for (from, to) in pairs {
        let from = middle(*from, left);
        let to = middle(*to, right);
        write!(path, "M0 {from}C.5 {from} .5 {to} 1 {to}").expect("writing to memory");
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_of_two_groups_has_one_box_and_two_lines() {
        let node = |name| Node::new(name, Avatar::for_user(name));
        let groups = vec![
            (node("sales"), vec![node("wiki")]),
            (node("staff"), vec![node("wiki")]),
        ];
        let [_, _, apps] = AccessMap::new(["", "", ""], node("ana"), groups).columns;
        assert_eq!(apps.nodes.len(), 1);
        assert_eq!(apps.nodes[0].via, "sales, staff");
        assert_eq!(
            apps.edges,
            "M0 0.50C.5 0.50 .5 1.00 1 1.00M0 1.50C.5 1.50 .5 1.00 1 1.00"
        );
    }
}
