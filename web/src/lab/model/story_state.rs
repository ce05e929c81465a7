//! The user's position in the story. The scenes are defined in `story`.

/// The story's progress.
#[derive(Clone, Copy, Debug)]
pub struct Story {
    pub(super) scene: usize,
    pub(super) phase: Phase,
    /// How long the previous write took to reach all nodes.
    pub(super) took_before_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Fast-forwarding through the earlier scenes.
    CatchingUp,
    /// Seeking to the scene's start.
    Seeking,
    /// Waiting until the worker reports this many operations.
    Acting(usize),
    Playing,
    Over,
    /// The user has changed the run.
    Left,
}

/// Navigation within the story.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// Goes to a step, numbered from 1.
    To(u8),
    Next,
    /// Closes the story. The run is kept unless it uses the strategy that the story advises against.
    Close,
}
