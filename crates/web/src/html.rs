//! Pages, forms and cookies, which the console, the login and single sign-on share.

pub(crate) mod assets;
pub(crate) mod chart;
pub(crate) mod cookies;
pub(crate) mod forms;
pub(crate) mod icons;
pub(crate) mod local_time;
pub(crate) mod page;
pub(crate) mod prefix;
pub(crate) mod problem;
pub(crate) mod scopes;
