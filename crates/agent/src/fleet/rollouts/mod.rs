//! A node's part in staged rollouts. It supplies the protocol in `rumormill_rollout` with the local facts: health,
//! consumers, revocations and start marks.

mod error;
mod marks;
pub(crate) mod consumed;
mod consumers;
pub(crate) mod view;
mod counts;
pub(crate) mod survey;
pub(crate) mod warnings;
pub(crate) mod turns;
pub(crate) mod local;

pub use consumers::{
    ConsumerDeclaration, ConsumerId, InvalidConsumer, TooManyConsumers, consumer_body, parse_offer,
};
pub use counts::RolloutCounts;
pub use error::RolloutError;
pub use marks::{MarkUpdate, RolloutStartMarks};
pub use turns::OLD_FILES_ADVICE;
