//! Every key that a configuration may hold, with its type, its limits and its
//! default. The tuning's keys are read off its own fields, so a new field is
//! configurable as soon as it is there.

use crate::words;
use rumormill_core::Tuning;
use rumormill_core::config::{ARITY_MAX, FANOUT_MAX, INDIRECT_PROBES_MAX, INTERVAL_MAX, INTERVAL_MIN};
use rumormill_node::builder::{DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG, STORE_BYTES_MAX};
use rumormill_node::suggest::suggest;
use serde_json::{Value, json};

/// Longest time that is taken, in milliseconds: a year.
const MS_MAX: u64 = 365 * 24 * 3_600 * 1_000;

/// How long a node may take to say goodbye when it is told to stop. A guess:
/// well within the ten seconds that Docker gives a container, and the ninety
/// that systemd gives a service.
pub(crate) const LEAVE_TIMEOUT_MS: u64 = 5_000;

/// How long a node goes on serving after SIGTERM while it says that it is not ready. A guess: those who balance load ask
/// once a second or so.
pub(crate) const DRAIN_MS: u64 = 1_000;

/// A key of the configuration.
#[derive(Debug, Clone)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) allowed: Allowed,
    /// What it is if nobody says; none where that is found out when the node starts.
    pub(crate) default: Option<Value>,
    /// The field of the tuning that it sets, if it sets one.
    pub(crate) field: Option<String>,
}

impl Key {
    /// Its name as part of a variable's: `interval_ms`, and `tls_cert` for `tls.cert`.
    pub(crate) fn plain_name(&self) -> String {
        self.name.replace('.', "_")
    }
}

/// What a key's value may be.
#[derive(Debug, Clone)]
pub(crate) enum Allowed {
    Text,
    /// A file or a folder.
    Path,
    /// A list of texts; says of what.
    List(&'static str),
    /// A list of services; in a variable, as JSON.
    Services,
    OneOf(&'static [&'static str]),
    Bool,
    Number {
        min: u64,
        max: u64,
    },
    /// Milliseconds, kept as microseconds.
    Millis {
        min: u64,
        max: u64,
    },
    /// Whatever this field of the tuning takes.
    Field(String),
}

/// All keys.
pub(crate) fn known() -> Vec<Key> {
    let node = |name: &str, allowed, default| Key { name: name.to_owned(), allowed, default, field: None };
    let mut keys = vec![
        node("name", Allowed::Text, None),
        node("cluster", Allowed::Text, Some(DEFAULT_CLUSTER.into())),
        node("key_file", Allowed::Path, None),
        node("tls.cert", Allowed::Path, None),
        node("tls.key", Allowed::Path, None),
        node("tls.ca", Allowed::Path, None),
        node("insecure", Allowed::Bool, Some(false.into())),
        node("data_dir", Allowed::Path, None),
        node("listen", Allowed::Text, Some(DEFAULT_LISTEN.into())),
        node("advertise", Allowed::Text, None),
        node("join", Allowed::List("nodes' URLs, like http://127.0.0.1:7700"), Some(json!([]))),
        node("tags", Allowed::List("labels, like zone=eu-1"), Some(json!([]))),
        node("zone_tag", Allowed::Text, Some(DEFAULT_ZONE_TAG.into())),
        node("services", Allowed::Services, Some(json!([]))),
        node("dns", Allowed::Text, None),
        node("dns_ttl_s", Allowed::Number { min: 0, max: 86_400 }, Some(0.into())),
        node("join_file", Allowed::Path, None),
        node("page", Allowed::Path, None),
        node("origins", Allowed::List("origins of pages, like https://gossip.example"), Some(json!([]))),
        node("hosts", Allowed::List("names of hosts, like gossip.example"), Some(json!([]))),
        node("log", Allowed::Text, Some("info".into())),
        node("log_format", Allowed::OneOf(&["text", "json"]), Some("text".into())),
        node("store_bytes_max", Allowed::Number { min: 0, max: u64::MAX }, Some(STORE_BYTES_MAX.into())),
        node("store_memory_max", Allowed::Number { min: 0, max: u64::MAX }, None),
        node("drain_ms", Allowed::Millis { min: 0, max: MS_MAX }, Some(DRAIN_MS.into())),
        node("leave_timeout_ms", Allowed::Millis { min: 0, max: MS_MAX }, Some(LEAVE_TIMEOUT_MS.into())),
    ];
    let defaults = serde_json::to_value(Tuning::default()).expect("a tuning encodes");
    keys.extend(defaults.as_object().into_iter().flatten().map(|(field, default)| tuned(field, default)));
    keys
}

fn tuned(field: &str, default: &Value) -> Key {
    let (name, allowed, default) = match (field.strip_suffix("_us"), default) {
        (Some(span), Value::Number(us)) => {
            let (min, max) = match span {
                "interval" | "probe" => (INTERVAL_MIN.as_millis(), INTERVAL_MAX.as_millis()),
                _ => (0, MS_MAX),
            };
            let ms = us.as_u64().unwrap_or_default() / 1_000;
            (format!("{span}_ms"), Allowed::Millis { min, max }, ms.into())
        }
        (_, Value::Number(number)) => {
            let (min, max) = match field {
                "fanout" => (0, FANOUT_MAX.into()),
                "arity" => (0, ARITY_MAX.into()),
                "indirect_probes" => (0, INDIRECT_PROBES_MAX.into()),
                "jitter_percent" | "local_health_max" => (0, 100),
                "suspicion_mult" | "suspicion_max_mult" => (1, 100),
                "links_max" => (4, u32::MAX.into()),
                _ => (0, u32::MAX.into()),
            };
            (field.to_owned(), Allowed::Number { min, max }, number.clone().into())
        }
        (_, Value::Bool(value)) => (field.to_owned(), Allowed::Bool, (*value).into()),
        (_, value) => (field.to_owned(), Allowed::Field(field.to_owned()), value.clone()),
    };
    Key { name, allowed, default: Some(default), field: Some(field.to_owned()) }
}

impl Allowed {
    /// Is the value one of these? If not, says what would be.
    pub(crate) fn check(&self, value: &Value) -> Result<(), String> {
        let is_allowed = match self {
            Self::Text | Self::Path => value.is_string(),
            Self::List(_) => value.as_array().is_some_and(|texts| texts.iter().all(Value::is_string)),
            Self::OneOf(words) => value.as_str().is_some_and(|word| words.contains(&word)),
            Self::Services => value.is_array(),
            Self::Bool => value.is_boolean(),
            Self::Number { min, max } | Self::Millis { min, max } => {
                value.as_u64().is_some_and(|number| (*min..=*max).contains(&number))
            }
            Self::Field(field) => {
                let alone = json!({ field: self.as_field(value) });
                return serde_json::from_value::<Tuning>(alone)
                    .map(drop)
                    .map_err(|error| format!("{error}; {self}"));
            }
        };
        if is_allowed { Ok(()) } else { Err(self.to_string()) }
    }

    /// A value as the tuning's field takes it.
    pub(crate) fn as_field(&self, value: &Value) -> Value {
        match (self, value) {
            (Self::Millis { .. }, value) => value.as_u64().map(|ms| ms.saturating_mul(1_000)).into(),
            // The limiter is written as text where there is only text.
            (Self::Field(_), Value::String(text)) => match serde_json::from_str(text) {
                Ok(value @ Value::Object(_)) => value,
                _ => value.clone(),
            },
            _ => value.clone(),
        }
    }

    /// What a variable's text means for a key of this kind.
    pub(crate) fn read(&self, text: &str) -> Value {
        match self {
            Self::List(_) => {
                words::bare(text).split(',').map(words::bare).filter(|text| !text.is_empty()).collect()
            }
            Self::Services => serde_json::from_str(words::bare(text)).unwrap_or_else(|_| text.into()),
            // It is taken as it is if there is something of that name.
            Self::Path => text.into(),
            _ => self.understood(words::bare(text).into()),
        }
    }

    /// A value as it is meant: templates put numbers and switches into quotes, and people write words in their own way.
    pub(crate) fn understood(&self, value: Value) -> Value {
        let read = match (self, &value) {
            (Self::Bool, Value::String(text)) => words::switch(text).ok().map(Value::from),
            (Self::Bool, Value::Number(number)) => words::switch(&number.to_string()).ok().map(Value::from),
            (Self::Number { .. } | Self::Millis { .. }, Value::String(text)) => {
                words::bare(text).parse::<u64>().ok().map(Value::from)
            }
            (Self::Number { .. } | Self::Millis { .. }, Value::Number(number)) => number
                .to_string()
                .strip_suffix(".0")
                .and_then(|whole| whole.parse::<u64>().ok())
                .map(Value::from),
            (Self::OneOf(_) | Self::Field(_), Value::String(text)) => {
                Some(words::bare(text).to_lowercase().into())
            }
            _ => None,
        };
        read.unwrap_or(value)
    }
}

impl std::fmt::Display for Allowed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text | Self::Path => f.write_str("it must be text (put it in quotes)"),
            Self::List(what) => write!(f, "it must be a list of {what}"),
            Self::OneOf(words) => write!(f, "it must be one of {}", words.join(", ")),
            Self::Services => f.write_str(r#"it must be a list, like [{"name": "shop", "port": 8080}]"#),
            Self::Bool => f.write_str("it must be true or false, yes or no, on or off, 1 or 0"),
            Self::Number { min, max } => write!(f, "it must be a whole number from {min} to {max}"),
            Self::Millis { min, max } => {
                write!(f, "it must be a whole number of milliseconds from {min} to {max}")
            }
            Self::Field(field) if field == "limiter" => f.write_str(
                "it must be unlimited, {bucket: {capacity, refill_per_s, reserve}} or {window: {tokens, period_us, reserve}}",
            ),
            Self::Field(_) => f.write_str("see `rumormill run --help`"),
        }
    }
}

/// What to say of a key that there is not.
pub(crate) fn unknown(name: &str) -> String {
    let names: Vec<String> = known().into_iter().map(|key| key.name).collect();
    let near = suggest(name, names.iter().map(String::as_str))
        .map_or_else(String::new, |near| format!(" (did you mean '{near}'?)"));
    format!("there is no key '{name}'{near}; the keys are {}", names.join(", "))
}
