//! The reasons for which an observer's connection ends.

/// The reason that an observer's connection ended.
#[derive(Debug, Clone, Copy)]
pub enum CloseReason {
    Gone,
    Slow,
    Silent,
    NodeStops,
    BadRequest,
    Invalidated,
    Withdrawn,
}

impl CloseReason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gone => "the observer closed the connection",
            Self::Slow => "the observer stopped reading",
            Self::Silent => "the observer did not respond to pings",
            Self::Withdrawn => "the leaf no longer mirrors the keys",
            Self::NodeStops => "the node is stopping",
            Self::BadRequest => "the observer sent an invalid request",
            Self::Invalidated => "the key or token is no longer valid",
        }
    }
}
