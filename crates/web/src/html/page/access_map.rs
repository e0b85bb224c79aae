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
        names: [&'static str; 3],
        user: Node,
        groups: Vec<(Node, Vec<Node>)>,
    ) -> Self {
        let mut middle = Vec::new();
        let mut apps: Vec<Node> = Vec::new();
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
                grants.push((middle.len(), at));
            }
            middle.push(group);
        }
        let rows = middle.len().max(apps.len()).max(1);
        let memberships: Vec<_> = (0..middle.len()).map(|group| (0, group)).collect();
        let to_groups = edges(&memberships, [1, middle.len()], rows);
        let to_apps = edges(&grants, [middle.len(), apps.len()], rows);
        let column = |name, nodes, edges| Column { name, nodes, edges };
        Self {
            columns: [
                column(names[0], vec![user], String::new()),
                column(names[1], middle, to_groups),
                column(names[2], apps, to_apps),
            ],
            rows,
        }
    }
}

/// Draws a curve for each pair of positions in two columns with these numbers of boxes.
fn edges(pairs: &[(usize, usize)], [left, right]: [usize; 2], rows: usize) -> String {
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
