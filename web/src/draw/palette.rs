//! Canvas colours for the light and dark themes. They duplicate the colours in the stylesheet, because a
//! canvas cannot use CSS variables.

/// The CSS colours of one theme.
#[derive(Debug, PartialEq, Eq)]
pub struct Palette {
    pub background: &'static str,
    pub muted: &'static str,
    pub line: &'static str,
    pub alive: &'static str,
    pub suspect: &'static str,
    pub down: &'static str,
    pub left: &'static str,
    pub healthy: &'static str,
    pub has_write: &'static str,
    pub fresh_soft: &'static str,
    pub control_message: &'static str,
    pub focus: &'static str,
    pub band: &'static str,
}

pub const LIGHT: Palette = Palette {
    background: "#ffffff",
    muted: "#545d69",
    line: "#d5dbe3",
    alive: "#5b6470",
    suspect: "#b25e00",
    down: "#b42318",
    left: "#8a8f98",
    healthy: "#007a5a",
    has_write: "#0072b2",
    fresh_soft: "#0072b21f",
    control_message: "#8c97a6",
    focus: "#15191f",
    band: "#7b4bb7",
};

pub const DARK: Palette = Palette {
    background: "#151b23",
    muted: "#9ca7b3",
    line: "#2b3542",
    alive: "#9aa4b2",
    suspect: "#f0e442",
    down: "#f97066",
    left: "#8b949e",
    healthy: "#34d399",
    has_write: "#56b4e9",
    fresh_soft: "#56b4e926",
    control_message: "#66727f",
    focus: "#e6edf3",
    band: "#cba6f7",
};

impl Palette {
    pub fn of(is_dark: bool) -> &'static Self {
        if is_dark { &DARK } else { &LIGHT }
    }
}
