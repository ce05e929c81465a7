//! Describes the work of the worker for which the user is waiting.

use super::state::Viewer;
use super::status::ClusterStatus;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    pub label: &'static str,
    /// The part of the simulated time up to the target that has passed, if the work has a target.
    pub percent: Option<u64>,
}

impl Viewer {
    /// Returns the current wait, if there is one. `is_worker_busy` means that a request has no response yet.
    pub fn wait(&self, is_worker_busy: bool) -> Option<Wait> {
        let target_us = self.playback.seek_us.or(self.playback.target_us);
        match (self.cluster_status(), target_us) {
            (ClusterStatus::Nothing | ClusterStatus::Held, _) => None,
            (ClusterStatus::Starting, _) => Some(Wait { label: "Starting the nodes", percent: None }),
            (_, Some(target_us)) => {
                let label = if self.playback.is_skipping() { "Skipping ahead" } else { "Seeking" };
                let has_progress = self.latest.now_us < target_us;
                Some(Wait { label, percent: has_progress.then(|| self.latest.now_us * 100 / target_us) })
            }
            _ if is_worker_busy && !self.playback.playing => Some(Wait { label: "Working", percent: None }),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::model::state::Simulation;
    use crate::viewer::model::action::ViewAction;

    #[test]
    fn every_wait_is_reported_and_playback_is_none() {
        let (Simulation { mut viewer, .. }, _) = Simulation::new();
        assert_eq!(viewer.wait(true), Some(Wait { label: "Starting the nodes", percent: None }));
        viewer.latest.run = viewer.run;
        assert_eq!(viewer.wait(false), None);
        assert_eq!(viewer.wait(true), Some(Wait { label: "Working", percent: None }));
        viewer.play_from(1_000);
        viewer.latest.now_us = 250;
        assert_eq!(viewer.wait(true), Some(Wait { label: "Skipping ahead", percent: Some(25) }));
        viewer.playback.target_us = None;
        assert_eq!(viewer.wait(true), None);
        viewer.seek(0);
        assert_eq!(viewer.wait(false), Some(Wait { label: "Seeking", percent: None }));
    }

    #[test]
    fn playing_and_sharing_keep_the_target_of_a_seek() {
        let (Simulation { mut viewer, .. }, _) = Simulation::new();
        viewer.seek(1_000);
        viewer.take_seek();
        viewer.dispatch(ViewAction::PlayPause);
        assert!(viewer.playback.is_skipping());
        viewer.playback.pause_at_target();
        assert!(!viewer.playback.playing);
        assert_eq!(viewer.playback.target_us, Some(1_000));
    }
}
