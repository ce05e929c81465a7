//! The sources of the configuration: a file, `RUMORMILL_*` environment variables, and flags. Each layer
//! records the origin of its values. Validation happens after the layers are merged.

use super::keys::{self, AllowedValues, ConfigKey, all_keys};
use super::{InvalidConfig, Paths};
use crate::args::{LogFormat, NODE_CONFIG_VARIABLE, RunArgs};
use crate::automation::exec;
use crate::support::input;
use config::{FileFormat, Format, Map, Source, Value, ValueKind};
use rumormill_node::address::parse_address;
use serde_saphyr::{UserMessageFormatter, options};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

/// The prefix of the environment variables.
pub(crate) const PREFIX: &str = "RUMORMILL_";

/// Variables with that prefix that are not configuration keys.
const ELSEWHERE: [&str; 4] = ["RUMORMILL_CONFIG", NODE_CONFIG_VARIABLE, "RUMORMILL_URL", "RUMORMILL_TOKEN"];

/// The values of one source.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConfigLayer(Map<String, Value>);

impl Source for ConfigLayer {
    fn clone_into_box(&self) -> Box<dyn Source + Send + Sync> {
        Box::new(self.clone())
    }

    fn collect(&self) -> Result<Map<String, Value>, config::ConfigError> {
        Ok(self.0.clone())
    }
}

impl ConfigLayer {
    fn put(&mut self, key: &str, origin: &str, value: serde_json::Value) {
        self.0.insert(key.to_owned(), from_json(&origin.to_owned(), &value));
    }
}

/// Reads a YAML, TOML or JSON file. A file that contains only a list is read as the nodes to join.
pub(crate) fn read_file(path: &Path) -> Result<ConfigLayer, InvalidConfig> {
    let origin = path.display().to_string();
    let text = input::read_text_file(path).map_err(|why| InvalidConfig::new(&origin, why))?;
    // A failed template or download leaves such a file.
    if text.trim().is_empty() {
        return Err(InvalidConfig::new(
            origin,
            "it is empty; write the settings, or use the defaults with a comment, or with {} in JSON",
        ));
    }
    let form = detect_syntax(path, &text);
    let mut fields = match form {
        FileSyntax::Toml => FileFormat::Toml
            .parse(Some(&origin), &text)
            .map_err(|error| InvalidConfig::new(&origin, error.to_string()))?,
        form => match parse_file(&form, &origin, &text)? {
            serde_json::Value::Null => Map::new(),
            serde_json::Value::Object(fields) => {
                fields.iter().map(|(name, value)| (name.clone(), from_json(&origin, value))).collect()
            }
            list @ serde_json::Value::Array(_) => {
                let urls = extract_node_urls(&list).map_err(|why| InvalidConfig::new(&origin, why))?;
                [("join".to_owned(), from_json(&origin, &urls.into()))].into()
            }
            _ => {
                return Err(InvalidConfig::new(
                    origin,
                    "it must contain a map of settings, or a list of nodes to join",
                ));
            }
        },
    };
    // Tables from different layers are merged, but one kind of limiter must replace another.
    if let Some(limiter) = fields.get_mut("limiter")
        && let ValueKind::Table(_) = &limiter.kind
    {
        *limiter = Value::new(Some(&origin), super::to_json(limiter).to_string());
    }
    Ok(ConfigLayer(fields))
}

/// Reads the list of nodes in a `join_file`.
pub(crate) fn read_join_file(
    path: &Path,
    origin: &str,
    allows_https: bool,
) -> Result<Vec<String>, InvalidConfig> {
    let at = path.display().to_string();
    let text = input::read_text_file(path)
        .map_err(|why| InvalidConfig::new(origin, format!("'join_file': {at}: {why}")))?;
    let list = match detect_syntax(path, &text) {
        FileSyntax::Toml => return Err(InvalidConfig::new(at, "a list of nodes must be JSON or YAML")),
        form => parse_file(&form, &at, &text)?,
    };
    let urls = extract_node_urls(&list).map_err(|why| InvalidConfig::new(&at, why))?;
    for url in &urls {
        parse_address(url, allows_https).map_err(|error| InvalidConfig::new(&at, error.to_string()))?;
    }
    Ok(urls)
}

/// Extracts node URLs from a list of strings, or of objects with a `url` or `address` field.
fn extract_node_urls(list: &serde_json::Value) -> Result<Vec<String>, String> {
    let node = |node: &serde_json::Value| {
        let url = node.as_str().or_else(|| node["url"].as_str()).or_else(|| node["address"].as_str());
        url.map(str::to_owned).ok_or_else(|| {
            format!(
                "{node} is not a node; a list of nodes contains URLs, or objects with a \"url\" or an \"address\""
            )
        })
    };
    let list = list.as_array().ok_or("it must be a list of nodes, like [\"http://127.0.0.1:7700\"]")?;
    list.iter().map(node).collect()
}

/// Reads the environment variables that configure a node.
pub(crate) fn read_environment(
    variables: impl IntoIterator<Item = (OsString, OsString)>,
    paths: &mut Paths,
) -> Result<ConfigLayer, InvalidConfig> {
    let keys = all_keys();
    let mut layer = ConfigLayer::default();
    let mut variables: Vec<_> = variables.into_iter().collect();
    // A command run by `watch --exec` may start a node. In any other case, `RUMORMILL_KEY` is an error.
    if variables.iter().any(|(name, _)| name == exec::VARIABLES[0]) {
        variables.retain(|(name, _)| exec::VARIABLES.iter().all(|given| name != given));
    }
    for (variable, given) in variables {
        let Some(variable) = variable.to_str().map(str::to_owned) else { continue };
        let Some(name) = variable.strip_prefix(PREFIX) else { continue };
        let text = path_to_text(&given, paths);
        if text.is_empty()
            || ELSEWHERE.contains(&variable.as_str())
            || is_injected_by_kubernetes(&variable, &text)
        {
            continue;
        }
        let name = name.to_lowercase();
        match keys.iter().find(|key| key.lowercase_variable_name() == name) {
            Some(ConfigKey { allowed, .. })
                if given.to_str().is_none() && !matches!(allowed, AllowedValues::Path) =>
            {
                return Err(InvalidConfig::new(variable, "the value is not valid UTF-8"));
            }
            Some(key) => layer.put(&key.name, &variable, key.allowed.parse_variable(&text)),
            None => return Err(InvalidConfig::new(variable, keys::unknown_key_message(&name))),
        }
    }
    Ok(layer)
}

/// Converts a path to a string. A path that is not valid UTF-8 is recorded in `paths`, so that it can be
/// recovered.
fn path_to_text(path: &OsStr, paths: &mut Paths) -> String {
    let path_text = path.to_string_lossy().into_owned();
    if path.to_str().is_none() {
        paths.insert(path_text.clone(), path.into());
    }
    path_text
}

/// Returns `true` for the variables that Kubernetes injects for each service. A service named `rumormill`
/// must not prevent nodes from starting.
fn is_injected_by_kubernetes(variable: &str, text: &str) -> bool {
    variable.ends_with("_SERVICE_HOST")
        || variable.contains("_SERVICE_PORT")
        || (variable.contains("_PORT")
            && (text.contains("://")
                || ["_TCP_", "_UDP_", "_SCTP_"].iter().any(|part| variable.contains(part))))
}

/// Reads the command-line flags.
pub(crate) fn read_flags(args: &RunArgs, paths: &mut Paths) -> ConfigLayer {
    let mut layer = ConfigLayer::default();
    let tuning = &args.tuning;
    let mut path = |path: &Option<PathBuf>| path.as_ref().map(|path| path_to_text(path.as_os_str(), paths));
    let texts = [
        ("name", "--name", args.name.clone()),
        ("cluster", "--cluster", args.cluster.clone()),
        ("listen", "--listen", args.listen.clone()),
        ("advertise", "--advertise", args.advertise.clone()),
        ("dns", "--dns", args.dns.clone()),
        ("consul", "--consul", args.consul.clone()),
        ("proxy", "--proxy", args.proxy.clone()),
        ("ca_file", "--ca-file", path(&args.ca_file)),
        ("key_file", "--key-file", path(&args.key_file)),
        ("fleet_key_file", "--fleet-key-file", path(&args.fleet_key_file)),
        ("leaf", "--leaf", path(&args.leaf)),
        ("tls.cert", "--tls-cert", path(&args.tls_cert)),
        ("tls.key", "--tls-key", path(&args.tls_key)),
        ("tls.ca", "--tls-ca", path(&args.tls_ca)),
        ("data_dir", "--data-dir", path(&args.data_dir)),
        ("join_file", "--join-file", path(&args.join_file)),
        ("page", "--page", path(&args.dashboard.dashboard_dir)),
        ("log", "--log", args.log.log.clone()),
        ("strategy", "--strategy", tuning.strategy.map(|strategy| strategy.to_string())),
        ("mode", "--mode", tuning.exchange_mode.map(|mode| mode.to_string())),
        ("limiter", "--limiter", tuning.limiter.clone()),
    ];
    for (key, flag, value) in texts {
        if let Some(value) = value {
            layer.put(key, flag, value.into());
        }
    }
    let numbers = [
        ("fanout", "--fanout", tuning.fanout.map(u64::from)),
        ("arity", "--arity", tuning.arity.map(u64::from)),
        ("interval_ms", "--interval-ms", tuning.interval_ms),
        ("probe_ms", "--probe-ms", tuning.probe_ms),
        ("store_bytes_max", "--store-bytes-max", args.store_bytes_max),
        ("store_memory_max", "--store-memory-max", args.store_memory_max),
        ("history_bytes_max", "--history-bytes-max", args.history_bytes_max),
        ("heartbeat_ms", "--heartbeat-ms", args.heartbeat_ms),
        ("drain_ms", "--drain-ms", args.drain_ms),
        ("leave_timeout_ms", "--leave-timeout-ms", args.leave_timeout_ms),
    ];
    for (key, flag, value) in numbers {
        if let Some(value) = value {
            layer.put(key, flag, value.into());
        }
    }
    let lists = [
        ("join", "--join", &args.join),
        ("tags", "--tag", &args.tag),
        ("check_networks", "--check-networks", &args.check_networks),
        ("origins", "--origins", &args.dashboard.allowed_origins),
        ("hosts", "--hosts", &args.dashboard.allowed_hosts),
    ];
    for (key, flag, values) in lists {
        if !values.is_empty() {
            layer.put(key, flag, values.clone().into());
        }
    }
    if args.in_memory {
        layer.put("in_memory", "--in-memory", true.into());
    }
    if args.adopt_data {
        layer.put("adopt_data", "--adopt-data", true.into());
    }
    if args.tunnel {
        layer.put("tunnel", "--tunnel", true.into());
    }
    if args.outbound_only {
        layer.put("outbound_only", "--outbound-only", true.into());
    }
    if args.insecure {
        layer.put("insecure", "--insecure", true.into());
    }
    if let Some(format) = args.log.log_format {
        let word = if format == LogFormat::Json { "json" } else { "text" };
        layer.put("log_format", "--log-format", word.into());
    }
    layer
}

enum FileSyntax {
    Yaml,
    Toml,
    Json,
}

/// Detects a file's format from its extension, or else from its content. Deployment tools validate a file
/// under a temporary name before they install it.
fn detect_syntax(path: &Path, text: &str) -> FileSyntax {
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
    match extension.as_deref() {
        Some("yaml" | "yml") => FileSyntax::Yaml,
        Some("toml") => FileSyntax::Toml,
        Some("json") => FileSyntax::Json,
        _ => {
            let mut lines =
                text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
            // TOML starts with `[table]` or `key = value`. In YAML a colon comes first, and a JSON list
            // contains quotes.
            let is_toml = lines.next().is_some_and(|line| {
                let before = line.split(['=', ':', '"', ',']).next().unwrap_or_default();
                line[before.len()..].starts_with('=') || (line.starts_with('[') && before.ends_with(']'))
            });
            if is_toml { FileSyntax::Toml } else { FileSyntax::Yaml }
        }
    }
}

fn parse_file(form: &FileSyntax, origin: &str, text: &str) -> Result<serde_json::Value, InvalidConfig> {
    let parsed = match form {
        FileSyntax::Json => serde_json::from_str(text).map_err(|error| format!("is not JSON: {error}")),
        // The additional booleans of YAML 1.1 are read as strings, so that `log: off` and `name: n` work. So is `0XFF`.
        // A snippet in an error could show a password.
        _ => serde_saphyr::from_str_with_options(
            text,
            options! { strict_booleans: true, lowercase_radix_prefixes_only: true, with_snippet: false },
        )
        .map_err(|error| format!("is not YAML: {}", error.render_with_formatter(&UserMessageFormatter))),
    };
    parsed.map_err(|why| InvalidConfig::new(origin, why))
}

fn from_json(origin: &String, value: &serde_json::Value) -> Value {
    let kind = match value {
        serde_json::Value::Null => ValueKind::Nil,
        serde_json::Value::Bool(value) => ValueKind::Boolean(*value),
        serde_json::Value::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(number), _) => ValueKind::I64(number),
            (None, Some(number)) => ValueKind::U64(number),
            (None, None) => ValueKind::Float(number.as_f64().unwrap_or(f64::NAN)),
        },
        serde_json::Value::String(text) => ValueKind::String(text.clone()),
        serde_json::Value::Array(values) => {
            ValueKind::Array(values.iter().map(|value| from_json(origin, value)).collect())
        }
        serde_json::Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| (name.clone(), from_json(origin, value)));
            ValueKind::Table(fields.collect())
        }
    };
    Value::new(Some(origin), kind)
}
