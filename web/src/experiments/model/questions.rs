//! The prepared questions. Each is only a link, so the user can change all of it.

use crate::setup::Setup;
use rumormill_sim::experiment::{Conditions, Fault, Setting};

#[derive(Debug)]
pub struct Question {
    /// The value of the parameter `question`, which opens it.
    pub name: &'static str,
    pub title: &'static str,
    pub query: &'static str,
}

pub const QUESTIONS: [Question; 7] = [
    Question {
        name: "scale",
        title: "Does gossip scale?",
        query: "measure=rounds&nodes=10,20,50,100,200,500,1000&mode=push,pull,push-pull&strategy=random&runs=10",
    },
    Question {
        name: "fanout",
        title: "What does a larger fanout buy?",
        query: "measure=rounds&fanout=1,2,3,4,6,8&mode=push,pull,push-pull&strategy=random&runs=20",
    },
    Question {
        name: "loss",
        title: "How much loss can it take?",
        query: "measure=time&loss=0%,5%,10%,20%,30%&strategy=hybrid,random,plumtree,tree&nodes=50&warm-up=3&runs=20",
    },
    Question {
        name: "rumor",
        title: "When does a rumor die out?",
        query: "measure=residue&interest=1,2,3,4,5&nodes=300&strategy=random&mode=push&runs=20",
    },
    Question {
        name: "failure",
        title: "How soon is a failure noticed?",
        query: "measure=detection&nodes=10,20,50,100&failed=1%,10%,25%&runs=10",
    },
    Question {
        name: "tree",
        title: "What does a tree waste?",
        query: "measure=redundancy&warm-up=0,1,2,3,4&strategy=plumtree,tree,hybrid&runs=10",
    },
    Question {
        name: "strategy",
        title: "Which strategy should I choose?",
        query: "measure=time&fault=none,loss:10%,crashes,partition&strategy=hybrid,tree,random,plumtree&nodes=50&latency=100ms\
                &warm-up=3&variation=even&runs=10",
    },
];

pub fn find(name: &str) -> Option<&'static Question> {
    QUESTIONS.iter().find(|question| question.name == name)
}

/// Returns the query that compares the strategies on the simulator's cluster, or `None` if `setup` is invalid. The cluster's loss
/// applies only in the column for loss.
pub fn strategies_for(setup: &Setup) -> Option<String> {
    let scenario = setup.scenario().ok()?;
    let conditions = Conditions {
        nodes: scenario.nodes,
        fanout: scenario.tuning.fanout,
        arity: scenario.tuning.arity,
        interval_us: scenario.tuning.interval_us,
        limiter: scenario.tuning.limiter,
        latency_us: scenario.network.latency.median(),
        variation: setup.variation,
        fault: Fault::Loss(if scenario.network.loss_ppm > 0 { scenario.network.loss_ppm } else { 100_000 }),
        ..Conditions::default()
    };
    let mut query =
        format!("question=strategy&fault=none,{},crashes,partition", Setting::Fault.text(&conditions));
    use Setting::{Arity, Fanout, Interval, Latency, Limiter, Nodes, Variation};
    for setting in [Nodes, Fanout, Arity, Interval, Latency, Variation, Limiter] {
        query += &format!("&{}={}", setting.name(), setting.text(&conditions));
    }
    Some(query.replace('%', "%25"))
}
