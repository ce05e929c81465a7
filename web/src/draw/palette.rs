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
    /// A write that competes with the one in `has_write`.
    pub rival: &'static str,
    pub fresh_soft: &'static str,
    pub control_message: &'static str,
    pub focus: &'static str,
    pub band: &'static str,
}

pub const LIGHT: Palette = Palette {
    background: "#ffffff",
    muted: "#565e6b",
    line: "#e1e4e9",
    alive: "#5b6470",
    suspect: "#b25e00",
    down: "#b42318",
    left: "#8a8f98",
    healthy: "#007a5a",
    has_write: "#0a6cff",
    rival: "#0b8177",
    fresh_soft: "#0a6cff1f",
    control_message: "#8c97a6",
    focus: "#12151a",
    band: "#7c3aed",
};

pub const DARK: Palette = Palette {
    background: "#11151d",
    muted: "#9ca6b6",
    line: "#262e3b",
    alive: "#9aa4b2",
    suspect: "#f0e442",
    down: "#f97066",
    left: "#8b949e",
    healthy: "#34d399",
    has_write: "#4da3ff",
    rival: "#2dd4bf",
    fresh_soft: "#4da3ff26",
    control_message: "#66727f",
    focus: "#edf1f7",
    band: "#b794ff",
};

impl Palette {
    pub fn of(is_dark: bool) -> &'static Self {
        if is_dark { &DARK } else { &LIGHT }
    }
}
