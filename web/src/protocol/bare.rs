//! Serialises a scenario without its actions. Actions contain JSON values, which postcard does not support,
//! and the code to decode them would make the worker's binary considerably larger.

use rumormill_sim::Scenario;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) fn serialize<S: Serializer>(scenario: &Scenario, to: S) -> Result<S::Ok, S::Error> {
    let Scenario {
        name,
        seed,
        nodes,
        names,
        tuning,
        interest,
        first_round,
        limits,
        ahead,
        network,
        start,
        until_us,
        ..
    } = scenario;
    ((name, seed, nodes, names, tuning, limits, ahead), (interest, first_round, network, start, until_us))
        .serialize(to)
}

pub(crate) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Box<Scenario>, D::Error> {
    let mut scenario = Box::<Scenario>::default();
    let Scenario {
        name,
        seed,
        nodes,
        names,
        tuning,
        interest,
        first_round,
        limits,
        ahead,
        network,
        start,
        until_us,
        ..
    } = &mut *scenario;
    (
        (*name, *seed, *nodes, *names, *tuning, *limits, *ahead),
        (*interest, *first_round, *network, *start, *until_us),
    ) = Deserialize::deserialize(from)?;
    Ok(scenario)
}
