//! Line icons of the console. Pages contain them, so they need no request.

/// Icon on a square of 24 units.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Icon {
    Apps,
    User,
    List,
    Group,
    Clock,
    Servers,
    Key,
    Gauge,
    Plug,
    Terminal,
    Inbox,
    Sliders,
    Lens,
    Menu,
}

impl Icon {
    /// SVG path data.
    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Apps => "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
            Self::Key => "M3 15a4 4 0 1 0 8 0a4 4 0 1 0-8 0M10 12l9-9M16 6l3 3M13.5 8.5l2 2",
            Self::User => "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4.5 20.5c1-7 14-7 15 0",
            Self::List => {
                "M3 5h18v14H3zM7 10.5a2 2 0 1 0 4 0a2 2 0 1 0-4 0M6 16c1-2 5-2 6 0M15 10h3M15 14h3"
            }
            Self::Group => {
                "M6 8a3 3 0 1 0 6 0a3 3 0 1 0-6 0M3 19.5c.5-6.5 11.5-6.5 12 0M15.5 5.2a3 3 0 0 1 0 5.6M17.5 15q3.2 1 3.5 4.5"
            }
            Self::Gauge => "M5.5 19a9 9 0 1 1 13 0zM12 14l4-5",
            Self::Plug => "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
            Self::Terminal => "M3 5h18v14H3zM7 10l3 2.5L7 15M12.5 15H17",
            Self::Inbox => "M12 3.5v11M8 10.5l4 4l4-4M4 14v6h16v-6",
            Self::Sliders => {
                "M4 7h9M17 7h3M4 17h3M11 17h9M13 7a2 2 0 1 0 4 0a2 2 0 1 0-4 0M7 17a2 2 0 1 0 4 0a2 2 0 1 0-4 0"
            }
            Self::Lens => "M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l4.5 4.5",
            Self::Menu => "M4 6h16M4 12h16M4 18h16",
            Self::Clock => "M3.5 12a8.5 8.5 0 1 0 17 0a8.5 8.5 0 1 0-17 0M12 7.5V12l3 2",
            Self::Servers => "M4 4h16v6.5H4zM4 13.5h16V20H4zM7.5 7.2h1M7.5 16.8h1",
        }
    }
}
