//! The user's position in the story, which is the Lab's step-by-step tutorial. The scenes are defined in
//! `scenes`.

/// The user's progress in the tutorial.
#[derive(Clone, Copy, Debug)]
pub struct Story {
    pub(super) scene: usize,
    pub(super) phase: Phase,
    /// How long the latest write before this scene took to reach all nodes, in microseconds.
    pub(super) took_before_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The simulation is fast-forwarding through the tutorial's earlier scenes.
    CatchingUp,
    /// The simulation is seeking to the time at which the current tutorial scene starts.
    Seeking,
    /// The tutorial is waiting for the worker to apply the current scene's operations. The value is the total
    /// number of operations that the simulation will have applied by then.
    Acting(usize),
    Playing,
    Over,
    /// The tutorial is interrupted, because the user has changed the simulation.
    Left,
}

/// A navigation request within the tutorial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// Goes to a step, numbered from 1.
    To(u8),
    Next,
    /// Closes the tutorial. Its simulation stays open, unless the scene's cluster differs from the
    /// default preset's.
    Close,
}
