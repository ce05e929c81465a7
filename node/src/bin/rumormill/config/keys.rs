//! All configuration keys, with their types, ranges and defaults. The tuning keys are derived from the fields
//! of [`Tuning`], so they need no entry here.

use crate::args::{duration, parse, size};
use rumormill_core::Tuning;
use rumormill_core::config::{ARITY_MAX, FANOUT_MAX, INDIRECT_PROBES_MAX, INTERVAL_MAX, INTERVAL_MIN};
use rumormill_core::engine::{HEARTBEAT_MAX, OUTBOUND_PEERS_MAX};
use rumormill_node::builder::{
    DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG, HISTORY_RETENTION, STORE_BYTES_MAX,
};
use rumormill_node::consul::DEFAULT_DATACENTER;
use rumormill_node::suggest::suggest;
use serde_json::{Value, json};

/// Maximum duration in milliseconds: one year.
const MS_MAX: u64 = 365 * 24 * 3_600 * 1_000;

/// Default time limit for a graceful leave. It is well within Docker's stop timeout of 10 s and systemd's of
/// 90 s.
pub(crate) const LEAVE_TIMEOUT_MS: u64 = 5_000;

/// Default time for which a node keeps serving after SIGTERM while it reports itself as not ready. It assumes
/// that load balancers probe about once per second.
pub(crate) const DRAIN_MS: u64 = 1_000;

pub(crate) const HISTORY_RETENTION_MS: u64 = HISTORY_RETENTION.as_millis() as u64;

/// A configuration key.
#[derive(Debug, Clone)]
pub(crate) struct ConfigKey {
    pub(crate) name: String,
    pub(crate) allowed: AllowedValues,
    /// The default value, or `None` if there is none or it is determined at startup.
    pub(crate) default: Option<Value>,
    /// The field of [`Tuning`] that the key sets, if any.
    pub(crate) tuning_field: Option<String>,
}

impl ConfigKey {
    /// Returns the name as used in an environment variable, in lower case: `tls_cert` for `tls.cert`.
    pub(crate) fn lowercase_variable_name(&self) -> String {
        self.name.replace('.', "_")
    }
}

/// The type and range of a key's value.
#[derive(Debug, Clone)]
pub(crate) enum AllowedValues {
    Text,
    /// An address or a URL. The field is an example for error messages.
    Address(&'static str),
    /// The path of a file or directory.
    Path,
    /// A list of strings. The field describes the elements for error messages.
    List(&'static str),
    /// A list of `NAME=VALUE` pairs, or a map.
    Tags,
    /// A list of services, written as JSON in an environment variable.
    Services,
    OneOf(&'static [&'static str]),
    Bool,
    Number {
        min: u64,
        max: u64,
    },
    /// A size in bytes.
    Bytes,
    /// A duration in milliseconds, which [`Tuning`] stores in microseconds.
    Millis {
        min: u64,
        max: u64,
    },
    /// A duration in seconds.
    Seconds {
        min: u64,
        max: u64,
    },
    /// Any value that this field of [`Tuning`] can be deserialised from.
    Field(String),
}

/// Returns all keys.
pub(crate) fn all_keys() -> Vec<ConfigKey> {
    let node = |name: &str, allowed, default| ConfigKey {
        name: name.to_owned(),
        allowed,
        default,
        tuning_field: None,
    };
    let mut keys = vec![
        node("name", AllowedValues::Text, None),
        node("cluster", AllowedValues::Text, Some(DEFAULT_CLUSTER.into())),
        node("key_file", AllowedValues::Path, None),
        node("tls.cert", AllowedValues::Path, None),
        node("tls.key", AllowedValues::Path, None),
        node("tls.ca", AllowedValues::Path, None),
        node("insecure", AllowedValues::Bool, Some(false.into())),
        node("data_dir", AllowedValues::Path, None),
        node("in_memory", AllowedValues::Bool, Some(false.into())),
        node("adopt_data", AllowedValues::Bool, Some(false.into())),
        node("listen", AllowedValues::Address("127.0.0.1:7700"), Some(DEFAULT_LISTEN.into())),
        node("advertise", AllowedValues::Address("http://10.0.0.1:7700"), None),
        node("join", AllowedValues::List("node URLs, such as http://127.0.0.1:7700"), Some(json!([]))),
        node("outbound_only", AllowedValues::Bool, Some(false.into())),
        node(
            "outbound_peers_max",
            AllowedValues::Number { min: 0, max: u32::MAX.into() },
            Some(OUTBOUND_PEERS_MAX.into()),
        ),
        node(
            "heartbeat_ms",
            AllowedValues::Millis { min: 0, max: HEARTBEAT_MAX.as_millis() },
            Some(0.into()),
        ),
        node("proxy", AllowedValues::Address("http://proxy.example:3128"), None),
        node("ca_file", AllowedValues::Path, None),
        node("tunnel", AllowedValues::Bool, Some(false.into())),
        node("fleet_key_file", AllowedValues::Path, None),
        node("leaf", AllowedValues::Path, None),
        node("require_seed", AllowedValues::Bool, None),
        node("require_all_seeds", AllowedValues::Bool, Some(false.into())),
        node("durable", AllowedValues::Bool, Some(true.into())),
        node("tags", AllowedValues::Tags, Some(json!([]))),
        node("zone_tag", AllowedValues::Text, Some(DEFAULT_ZONE_TAG.into())),
        node("services", AllowedValues::Services, Some(json!([]))),
        node("dns", AllowedValues::Address("127.0.0.1:7753"), None),
        node("dns_domains", AllowedValues::List("domains, such as consul"), Some(json!(["rumormill"]))),
        node("dns_ttl_s", AllowedValues::Seconds { min: 0, max: 86_400 }, Some(0.into())),
        node("consul", AllowedValues::Address("127.0.0.1:8500"), None),
        node("consul_datacenter", AllowedValues::Text, Some(DEFAULT_DATACENTER.into())),
        node("consul_cas", AllowedValues::Bool, Some(false.into())),
        node(
            "check_networks",
            AllowedValues::List("networks, such as 10.0.0.0/8, or the word client"),
            Some(json!([])),
        ),
        node("join_file", AllowedValues::Path, None),
        node("page", AllowedValues::Path, None),
        node("origins", AllowedValues::List("origins, such as https://gossip.example"), Some(json!([]))),
        node("hosts", AllowedValues::List("host names, such as gossip.example"), Some(json!([]))),
        node("log", AllowedValues::Text, Some("info".into())),
        node("log_format", AllowedValues::OneOf(&["text", "json"]), Some("text".into())),
        node("store_bytes_max", AllowedValues::Bytes, Some(STORE_BYTES_MAX.into())),
        node("store_memory_max", AllowedValues::Bytes, None),
        node("history_bytes_max", AllowedValues::Bytes, None),
        node(
            "history_retention_ms",
            AllowedValues::Millis { min: 1, max: MS_MAX },
            Some(HISTORY_RETENTION_MS.into()),
        ),
        node("ack_limit", AllowedValues::OneOf(&["auto", "exempt", "limited"]), Some("auto".into())),
        node("crash_detection", AllowedValues::OneOf(&["auto", "fast", "timeout"]), Some("auto".into())),
        node("drain_ms", AllowedValues::Millis { min: 0, max: MS_MAX }, Some(DRAIN_MS.into())),
        node(
            "leave_timeout_ms",
            AllowedValues::Millis { min: 0, max: MS_MAX },
            Some(LEAVE_TIMEOUT_MS.into()),
        ),
    ];
    let defaults = serde_json::to_value(Tuning::default()).expect("a tuning encodes");
    keys.extend(
        defaults.as_object().into_iter().flatten().map(|(field, default)| tuning_key(field, default)),
    );
    keys
}

fn tuning_key(field: &str, default: &Value) -> ConfigKey {
    let (name, allowed, default) = match (field.strip_suffix("_us"), default) {
        (Some(span), Value::Number(us)) => {
            let (min, max) = match span {
                "interval" | "probe" => (INTERVAL_MIN.as_millis(), INTERVAL_MAX.as_millis()),
                _ => (0, MS_MAX),
            };
            let ms = us.as_u64().unwrap_or_default() / 1_000;
            (format!("{span}_ms"), AllowedValues::Millis { min, max }, ms.into())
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
            (field.to_owned(), AllowedValues::Number { min, max }, number.clone().into())
        }
        (_, Value::Bool(value)) => (field.to_owned(), AllowedValues::Bool, (*value).into()),
        (_, value) => (field.to_owned(), AllowedValues::Field(field.to_owned()), value.clone()),
    };
    ConfigKey { name, allowed, default: Some(default), tuning_field: Some(field.to_owned()) }
}

impl AllowedValues {
    /// Validates a value. The error describes the allowed values.
    pub(crate) fn check(&self, value: &Value) -> Result<(), String> {
        let is_allowed = match self {
            Self::Text | Self::Address(_) | Self::Path => value.is_string(),
            Self::Bytes => value.is_u64(),
            Self::List(_) | Self::Tags => {
                value.as_array().is_some_and(|texts| texts.iter().all(Value::is_string))
            }
            Self::OneOf(words) => value.as_str().is_some_and(|word| words.contains(&word)),
            Self::Services => value.is_array(),
            Self::Bool => value.is_boolean(),
            Self::Number { min, max } | Self::Millis { min, max } | Self::Seconds { min, max } => {
                value.as_u64().is_some_and(|number| (*min..=*max).contains(&number))
            }
            Self::Field(field) => {
                let alone = json!({ field: self.to_tuning_value(value) });
                return serde_json::from_value::<Tuning>(alone)
                    .map(drop)
                    .map_err(|error| format!("{error}; {self}"));
            }
        };
        if is_allowed { Ok(()) } else { Err(self.to_string()) }
    }

    /// Converts a value to the representation that [`Tuning`] uses.
    pub(crate) fn to_tuning_value(&self, value: &Value) -> Value {
        match (self, value) {
            (Self::Millis { .. }, value) => value.as_u64().map(|ms| ms.saturating_mul(1_000)).into(),
            // Flags and environment variables give the limiter as a string.
            (Self::Field(_), Value::String(text)) => match parse_json_or_yaml(text) {
                Some(value @ Value::Object(_)) => normalize_numbers("", value),
                _ => value.clone(),
            },
            _ => value.clone(),
        }
    }

    /// Parses the text of an environment variable.
    pub(crate) fn parse_variable(&self, text: &str) -> Value {
        match self {
            Self::List(_) | Self::Tags => parse::trim_and_unquote(text)
                .split(',')
                .map(parse::trim_and_unquote)
                .filter(|text| !text.is_empty())
                .collect(),
            Self::Services => {
                serde_json::from_str(parse::trim_and_unquote(text)).unwrap_or_else(|_| text.into())
            }
            // Quotes are removed later, and only if no file has this exact name.
            Self::Path => text.into(),
            _ => self.normalize(parse::trim_and_unquote(text).into()),
        }
    }

    /// Normalises a value. Templates often quote numbers and booleans, and keywords are not case-sensitive.
    pub(crate) fn normalize(&self, value: Value) -> Value {
        let read = match (self, &value) {
            (Self::Bool, Value::String(text)) => parse::boolean(text).ok().map(Value::from),
            (Self::Bool, Value::Number(number)) => parse::boolean(&number.to_string()).ok().map(Value::from),
            (Self::Millis { .. }, Value::String(text)) => duration::milliseconds(text).ok().map(Value::from),
            (Self::Seconds { .. }, Value::String(text)) => duration::seconds(text).ok().map(Value::from),
            (Self::Number { .. }, Value::String(text)) => {
                parse::trim_and_unquote(text).parse::<u64>().ok().map(Value::from)
            }
            (Self::Bytes, Value::String(text)) => size::bytes(text).ok().map(Value::from),
            (Self::List(_) | Self::Tags, Value::String(text)) => Some(self.parse_variable(text)),
            (Self::Tags, Value::Object(fields)) => {
                fields.iter().map(|(name, value)| tag_of_field(name, value)).collect()
            }
            (
                Self::Number { .. } | Self::Bytes | Self::Millis { .. } | Self::Seconds { .. },
                Value::Number(number),
            ) => number
                .to_string()
                .strip_suffix(".0")
                .and_then(|whole| whole.parse::<u64>().ok())
                .map(Value::from),
            (Self::OneOf(_) | Self::Field(_), Value::String(text)) => {
                Some(parse::trim_and_unquote(text).to_lowercase().into())
            }
            _ => None,
        };
        read.unwrap_or(value)
    }
}

impl std::fmt::Display for AllowedValues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text => f.write_str("it must be a string; put a number or a word such as true in quotes"),
            Self::Address(example) => write!(f, "it must be an address with a port, such as {example}"),
            Self::Path => f.write_str("it must be a path"),
            Self::Bytes => write!(f, "it {}", size::SYNTAX),
            Self::Tags => f.write_str(r#"it must be a list of tags such as ["zone=eu-1"], or a map of strings such as {zone: "eu-1"}; put a number or a word such as true in quotes"#),
            Self::List(what) => write!(f, "it must be a list of {what}"),
            Self::OneOf(words) => write!(f, "it must be one of {}", words.join(", ")),
            Self::Services => f.write_str(r#"it must be a list, like [{"name": "shop", "port": 8080}]"#),
            Self::Bool => f.write_str("it must be true or false, yes or no, on or off, 1 or 0"),
            Self::Number { min, max } => write!(f, "it must be a whole number from {min} to {max}"),
            Self::Millis { min, max } => {
                write!(f, "it must be a duration such as 30s, or a whole number of milliseconds, from {min} to {max} ms")
            }
            Self::Seconds { min, max } => {
                write!(f, "it must be a duration such as 30s, or a whole number of seconds, from {min} to {max} s")
            }
            Self::Field(field) if field == "limiter" => f.write_str(
                "it must be unlimited, or have the form {bucket: {capacity: 256, refill_per_s: 128, reserve: 32}} or \
                 {window: {tokens: 45, period_us: 10s, reserve: 5}}",
            ),
            Self::Field(_) => f.write_str("see `rumormill run --help`"),
        }
    }
}

/// Converts a field of a map to `NAME=VALUE`. A fraction is rejected, because `1.10` has already become `1.1`.
fn tag_of_field(name: &str, value: &Value) -> Option<String> {
    match value {
        _ if name.contains('=') => None,
        Value::String(text) => Some(format!("{name}={text}")),
        Value::Number(number) if number.is_f64() => None,
        Value::Number(_) | Value::Bool(_) => Some(format!("{name}={value}")),
        _ => None,
    }
}

fn parse_json_or_yaml(text: &str) -> Option<Value> {
    serde_json::from_str(text).or_else(|_| serde_saphyr::from_str(text)).ok()
}

/// Normalises the numbers in the nested value of the field `name`. They can be spelt like those of top-level keys.
fn normalize_numbers(name: &str, value: Value) -> Value {
    match value {
        Value::Object(mut fields) => {
            for (name, field) in &mut fields {
                *field = normalize_numbers(name, field.take());
            }
            fields.into()
        }
        Value::String(text)
            if name.ends_with("_us")
                && let Ok(duration_ms) = duration::with_unit_ms(&text) =>
        {
            duration_ms.saturating_mul(1_000).into()
        }
        value => AllowedValues::Number { min: 0, max: u64::MAX }.normalize(value),
    }
}

/// Returns the error message for an unknown key.
pub(crate) fn unknown_key_message(name: &str) -> String {
    let names: Vec<String> = all_keys().into_iter().map(|key| key.name).collect();
    let near = match name {
        // These keys of Consul resemble unrelated ones.
        "datacenter" => Some("consul_datacenter"),
        "server" => None,
        _ => suggest(name, names.iter().map(String::as_str)),
    };
    match near {
        Some(near) => format!("unknown key '{name}'; did you mean '{near}'?"),
        None => format!(
            "unknown key '{name}'; docs/reference/configuration.md lists all keys, and so does `rumormill run --print-config`"
        ),
    }
}
