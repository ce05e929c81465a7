//! Continues a deployment that is halted or stalled.

use super::inventory::Inventory;
use super::marks::{Excused, Marks};
use super::roles::Pool;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::Obstacle;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Instant, Store};

/// The writes that continue the deployment of one version.
#[derive(Debug)]
pub(crate) struct Resumption {
    version: String,
    remedy: Remedy,
}

#[derive(Debug)]
enum Remedy {
    /// The limit has been removed before.
    Nothing,
    RemoveLimit,
    /// The new numbers of freed places.
    FreePlaces(Vec<(Pool, usize)>),
    Excuse(Excused),
}

/// The reason that a deployment was not resumed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ResumeError {
    #[error("the key has no bundle")]
    NoBundle,
    #[error("revision {revision} is not halted or stalled")]
    NotStopped { revision: String },
    #[error(
        "revision {revision} is halted, not stalled; `rumormill deploy status` shows the failures and the next steps"
    )]
    Halted { revision: String },
    #[error(
        "no machine keeps a place of revision {revision}; `rumormill deploy status` shows why the machines do not start"
    )]
    NoPlaceTaken { revision: String },
}

impl Inventory<'_> {
    /// Plans the permanent end of a halt, or else the end of a stall. A repetition after a halt has no further effect.
    pub(crate) fn plan_resume(&self, key: &Key) -> Result<Resumption, ResumeError> {
        let bundle = Bundle::read(key, self.engine.state()).ok_or(ResumeError::NoBundle)?;
        let marks = Marks { key, version: &bundle.version };
        let remedy = if marks.is_lifted(self.engine.state()) {
            Remedy::Nothing
        } else if self.halt(key, &bundle).is_some() {
            Remedy::RemoveLimit
        } else {
            self.remedy_stall(key, &bundle)?
        };
        Ok(Resumption { version: bundle.version, remedy })
    }

    /// Plans the end of a stall. It never removes the limit.
    pub(crate) fn plan_stall_resume(&self, key: &Key) -> Result<Resumption, ResumeError> {
        let bundle = Bundle::read(key, self.engine.state()).ok_or(ResumeError::NoBundle)?;
        if self.halt(key, &bundle).is_some() {
            return Err(ResumeError::Halted { revision: bundle.fields.revision.clone() });
        }
        let remedy = self.remedy_stall(key, &bundle)?;
        Ok(Resumption { version: bundle.version, remedy })
    }

    fn remedy_stall(&self, key: &Key, bundle: &Bundle) -> Result<Remedy, ResumeError> {
        let store = self.engine.state();
        let revision = bundle.fields.revision.clone();
        let marks = Marks { key, version: &bundle.version };
        let places = self.places(key, bundle);
        let Some((obstacle, places)) = places.and_then(|places| Some((places.stall()?, places))) else {
            return Err(ResumeError::NotStopped { revision });
        };
        let mut freed = Vec::new();
        match obstacle {
            Obstacle::FailingMachines => {
                let mut excused = marks.excused(store).unwrap_or_default();
                excused.add(&self.failing_after_pass(key, bundle));
                return Ok(Remedy::Excuse(excused));
            }
            Obstacle::NoPlace => freed.push((Pool::Regular, places.pool(Pool::Regular).blocked.count)),
            Obstacle::Unhealthy => freed.push((Pool::Spare, places.pool(Pool::Spare).blocked.count)),
            _ => {
                for pool in Pool::ALL {
                    let pool_use = places.pool(pool);
                    // No trial is running, so the active machines are stuck too. Old leaves can claim more places than exist.
                    let stuck_count = pool_use.active + pool_use.claiming.min(places.limit);
                    freed.push((pool, pool_use.blocked.count + stuck_count));
                }
            }
        }
        freed.retain(|(pool, count)| *count > marks.freed_places(*pool, store));
        if freed.is_empty() {
            Err(ResumeError::NoPlaceTaken { revision })
        } else {
            Ok(Remedy::FreePlaces(freed))
        }
    }
}

impl Resumption {
    pub(crate) fn apply(self, key: &Key, engine: &mut Engine<Store>, now: Instant) {
        let marks = Marks { key, version: &self.version };
        match self.remedy {
            Remedy::Nothing => {}
            Remedy::RemoveLimit => marks.lift(engine, now),
            Remedy::FreePlaces(counts) => {
                for (pool, count) in counts {
                    marks.set_freed_places(pool, count, engine, now);
                }
            }
            Remedy::Excuse(excused) => marks.set_excused(&excused, engine, now),
        }
    }
}
