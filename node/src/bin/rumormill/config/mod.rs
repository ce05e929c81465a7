//! The configuration of `rumormill run`.
//!
//! Flags override environment variables, which override the file, which overrides the defaults. The `config`
//! crate merges these layers and records the origin of each value. This module converts the result to
//! [`Settings`], or to an error that names the origin, the key and the allowed values.

mod keys;
mod layers;
mod print;
pub(crate) mod services;
mod tuning;

pub(crate) use keys::{DRAIN_MS, HISTORY_RETENTION_MS, LEAVE_TIMEOUT_MS, all_keys};
pub(crate) use print::{Origins, as_json, as_yaml};

use crate::args::parse;
use crate::args::{DashboardServingArgs, RunArgs};
use crate::support::exit::ExitError;
use config::{Config, Source, Value, ValueKind};
use rumormill_core::config::CLUSTER_BYTES_MAX;
use rumormill_core::config::{AckLimit, CrashDetection};
use rumormill_core::membership::metadata::read_tag;
use rumormill_core::{ConfigError, NodeId, Tags, Tuning};
use rumormill_node::address::parse_address;
use rumormill_node::builder::{DEFAULT_CLUSTER, DEFAULT_LISTEN, STORE_BYTES_MAX};
use rumormill_node::dns::Domain;
use rumormill_node::trust::CertificateFiles;
use rumormill_node::{CheckNetwork, HostName, NodeBuilder, Origin, Proxy, join_address};
use services::ConfiguredInstance;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::path::{Path, PathBuf};

/// The origin of a value that was not configured.
pub(crate) const DEFAULT: &str = "default";

/// The validated settings of a node.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) name: Option<String>,
    pub(crate) cluster: String,
    pub(crate) key_file: Option<PathBuf>,
    pub(crate) certificate: Option<CertificateFiles>,
    /// `true` if the node runs without a cluster key.
    pub(crate) insecure: bool,
    pub(crate) data_dir: Option<PathBuf>,
    /// `true` if the node has no default data directory.
    pub(crate) in_memory: bool,
    pub(crate) adopt_data: bool,
    pub(crate) listen: String,
    pub(crate) advertise: Option<String>,
    pub(crate) join: Vec<String>,
    pub(crate) require_seed: Option<bool>,
    pub(crate) require_all_seeds: bool,
    pub(crate) is_durable: bool,
    pub(crate) outbound_only: bool,
    pub(crate) heartbeat_ms: u64,
    pub(crate) proxy: Option<Proxy>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) tunnel: bool,
    pub(crate) fleet_key_file: Option<PathBuf>,
    pub(crate) leaf: Option<PathBuf>,
    pub(crate) outbound_peers_max: Option<u32>,
    pub(crate) tags: Tags,
    pub(crate) services: Vec<ConfiguredInstance>,
    pub(crate) dns_listen: Option<String>,
    pub(crate) dns_domains: Vec<Domain>,
    pub(crate) dns_ttl_s: u32,
    pub(crate) consul_listen: Option<String>,
    pub(crate) consul_datacenter: Option<String>,
    pub(crate) consul_cas: bool,
    pub(crate) check_networks: Vec<CheckNetwork>,
    pub(crate) zone_tag: Option<String>,
    pub(crate) crash_detection: CrashDetection,
    pub(crate) ack_limit: AckLimit,
    pub(crate) dashboard: DashboardSettings,
    pub(crate) log_filter: Option<String>,
    pub(crate) log_format: Option<String>,
    pub(crate) store_bytes_max: u64,
    pub(crate) store_memory_max: Option<u64>,
    pub(crate) history_bytes_max: Option<u64>,
    pub(crate) history_retention_ms: u64,
    pub(crate) drain_ms: u64,
    pub(crate) leave_timeout_ms: u64,
    pub(crate) tuning: Tuning,
    /// The value and origin of every key.
    pub(crate) value_origins: Origins,
}

impl Settings {
    pub(crate) fn listen_host_and_port(&self) -> (&str, u16) {
        let (host, port) = self.listen.rsplit_once(':').expect("the address has been validated");
        (host, port.parse().expect("the address has been validated"))
    }
}

/// The dashboard directory and the settings for browser access.
#[derive(Debug, Clone, Default)]
pub(crate) struct DashboardSettings {
    directory: Option<PathBuf>,
    allowed_origins: Vec<String>,
    allowed_hosts: Vec<String>,
}

impl DashboardSettings {
    /// Applies these settings to a builder.
    pub(crate) fn apply_to(&self, mut builder: NodeBuilder) -> NodeBuilder {
        if let Some(folder) = &self.directory {
            builder = builder.dashboard_dir(folder);
        }
        for origin in &self.allowed_origins {
            builder = builder.origin(origin);
        }
        for name in &self.allowed_hosts {
            builder = builder.host(name);
        }
        builder
    }
}

/// A configuration error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InvalidConfig {
    /// The file, environment variable or flag that contains the error.
    pub(crate) origin: String,
    /// The error and the allowed values.
    pub(crate) reason: String,
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // `--print-config` names a flag by its alias with a unit.
        let flag = self.origin.strip_suffix("-ms").filter(|flag| flag.starts_with("--"));
        write!(f, "{}: {}", flag.unwrap_or(&self.origin), self.reason)
    }
}

impl std::error::Error for InvalidConfig {}

impl InvalidConfig {
    fn new(origin: impl Into<String>, why: impl Into<String>) -> Self {
        Self { origin: origin.into(), reason: hide_credentials(&why.into()) }
    }

    /// Converts this to a usage error. Its exit status of 2 tells a supervisor that a restart would not help.
    pub(crate) fn into_error(self) -> anyhow::Error {
        ExitError::usage(self)
    }
}

/// Removes the user name and the password from each URL in a message.
pub(crate) fn hide_credentials(message: &str) -> String {
    let hide = |word: &str| match (word.split_once("://"), word.rsplit_once('@')) {
        (Some((start, _)), Some((_, host))) if !word.contains("USER:PASSWORD@") => {
            format!("{start}://***@{host}")
        }
        _ => word.to_owned(),
    };
    message.split_inclusive(char::is_whitespace).map(hide).collect()
}

/// Reads the settings that the nodes of a demo take from the environment and from flags.
pub(crate) fn load_dashboard_settings(
    args: &DashboardServingArgs,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<DashboardSettings, InvalidConfig> {
    let known = ["RUMORMILL_PAGE", "RUMORMILL_ORIGINS", "RUMORMILL_HOSTS"];
    let environment = environment.into_iter().filter(|(name, _)| known.iter().any(|known| name == known));
    Ok(load(&RunArgs { dashboard: args.clone(), ..RunArgs::default() }, environment)?.dashboard)
}

/// Reads the settings with which a command connects to the node of this file. All others keep their defaults, because they
/// can depend on the node's flags, or name files that only the node can read.
pub(crate) fn load_connection_settings(path: &Path) -> Result<Settings, InvalidConfig> {
    let fields = layers::read_file(path)?.collect().expect("a layer is already parsed");
    let mut given = flatten_tables(fields);
    check_types(given.clone())?;
    given.retain(|name, _| ["listen", "cluster", "key_file", "insecure"].contains(&name.as_str()));
    build_settings(given, &Paths::default())
}

/// Reads, merges and validates all layers.
pub(crate) fn load(
    args: &RunArgs,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<Settings, InvalidConfig> {
    let mut paths = Paths::default();
    let environment = layers::read_environment(environment, &mut paths)?;
    let mut builder = Config::builder();
    if let Some(path) = &args.config {
        builder = builder.add_source(layers::read_file(path)?);
    }
    builder = builder.add_source(environment).add_source(layers::read_flags(args, &mut paths));
    let merged = builder.build().map_err(|error| InvalidConfig::new("configuration", error.to_string()))?;
    let given =
        merged.cache.into_table().map_err(|error| InvalidConfig::new("configuration", error.to_string()))?;
    build_settings(flatten_tables(given), &paths)
}

/// Paths that are not valid UTF-8, indexed by their lossy string form.
type Paths = BTreeMap<String, PathBuf>;

/// Flattens the tables that hold dotted keys such as `tls.cert`.
fn flatten_tables(given: impl IntoIterator<Item = (String, Value)>) -> BTreeMap<String, Value> {
    let known = all_keys();
    let mut flat = BTreeMap::new();
    for (name, value) in given {
        let inner = format!("{name}.");
        match value.kind {
            ValueKind::Table(fields) if known.iter().any(|key| key.name.starts_with(&inner)) => {
                flat.extend(fields.into_iter().map(|(field, value)| (format!("{inner}{field}"), value)));
            }
            _ => drop(flat.insert(name, value)),
        }
    }
    flat
}

fn build_settings(given: BTreeMap<String, Value>, paths: &Paths) -> Result<Settings, InvalidConfig> {
    let given = check_types(given)?;
    let mut origins = BTreeMap::new();
    for key in all_keys() {
        let value = given.get(&key.name).cloned();
        let (value, origin) =
            value.map_or_else(|| (key.default.clone(), DEFAULT.to_owned()), |(value, at)| (Some(value), at));
        origins.insert(key.name, (value, origin));
    }
    let text = |key: &str| given.get(key).and_then(|(value, _)| value.as_str()).map(str::to_owned);
    let path = |key: &str| -> Result<Option<PathBuf>, InvalidConfig> {
        let Some((value, origin)) = given.get(key) else { return Ok(None) };
        let path_text = value.as_str().unwrap_or_default();
        let path = paths
            .get(path_text)
            .map_or_else(|| parse::path_with_home_expanded(OsStr::new(path_text)), |path| Ok(path.clone()));
        path.map(Some).map_err(|why| InvalidConfig::new(origin, format!("'{key}': {why}")))
    };
    let number = |key: &str| given.get(key).and_then(|(value, _)| value.as_u64());
    let list = |key: &str| -> Vec<String> {
        let value = given.get(key).and_then(|(value, _)| value.as_array());
        value.into_iter().flatten().filter_map(|url| url.as_str().map(str::to_owned)).collect()
    };
    let mut join = list("join");
    let is_set = |key: &str| given.get(key).is_some_and(|(value, _)| value == true);
    let outbound_only = is_set("outbound_only");
    check_each("join", &join, &given, |url| parse_address(url, outbound_only))?;
    check_each("proxy", text("proxy").as_slice(), &given, str::parse::<Proxy>)?;
    let proxy: Option<Proxy> = text("proxy").and_then(|url| url.parse().ok());
    if let Some((printed, _)) = origins.get_mut("proxy") {
        // The printed form omits the password.
        *printed = proxy.as_ref().map(|proxy| proxy.to_string().into());
    }
    let pages = DashboardSettings {
        directory: path("page")?,
        allowed_origins: list("origins"),
        allowed_hosts: list("hosts"),
    };
    check_each("origins", &pages.allowed_origins, &given, str::parse::<Origin>)?;
    check_each("hosts", &pages.allowed_hosts, &given, str::parse::<HostName>)?;
    let check_networks = list("check_networks");
    check_each("check_networks", &check_networks, &given, str::parse::<CheckNetwork>)?;
    let tags = list("tags");
    check_each("tags", &tags, &given, read_tag)?;
    let tags: Tags = tags.iter().filter_map(|tag| read_tag(tag).ok()).collect();
    if let Some(path) = path("join_file")? {
        join.extend(layers::read_join_file(&path, &given["join_file"].1, outbound_only)?);
    }
    check_names_and_addresses(&given)?;
    check_no_ignored_flag(&given)?;
    if let Some(folder) = pages.directory.as_ref().filter(|folder| !folder.join("index.html").is_file()) {
        let why = "it must be a directory with an index.html, such as dist/ after `cargo xtask bundle`";
        let (_, origin) = &given["page"];
        return Err(InvalidConfig::new(origin, format!("'page' cannot be \"{}\": {why}", folder.display())));
    }
    let advertise = text("advertise");
    check_each("advertise", advertise.as_slice(), &given, join_address)?;
    let tuning = build_tuning(&given)?;
    Ok(Settings {
        name: text("name"),
        cluster: text("cluster").unwrap_or_else(|| DEFAULT_CLUSTER.to_owned()),
        key_file: path("key_file")?,
        certificate: certificate_files(&given, path)?,
        insecure: is_set("insecure"),
        data_dir: path("data_dir")?,
        in_memory: is_set("in_memory"),
        adopt_data: is_set("adopt_data"),
        listen: text("listen").unwrap_or_else(|| DEFAULT_LISTEN.to_owned()),
        advertise,
        outbound_only,
        heartbeat_ms: number("heartbeat_ms").unwrap_or_default(),
        proxy,
        ca_file: path("ca_file")?,
        tunnel: is_set("tunnel"),
        fleet_key_file: path("fleet_key_file")?,
        leaf: path("leaf")?,
        outbound_peers_max: number("outbound_peers_max").and_then(|peers| peers.try_into().ok()),
        require_seed: given.get("require_seed").and_then(|(value, _)| value.as_bool()),
        require_all_seeds: is_set("require_all_seeds"),
        is_durable: given.get("durable").and_then(|(value, _)| value.as_bool()).unwrap_or(true),
        join,
        services: configured_instances(&given)?,
        tags,
        dns_listen: text("dns"),
        dns_domains: dns_domains(&list("dns_domains"), &given)?,
        dns_ttl_s: number("dns_ttl_s").and_then(|ttl| ttl.try_into().ok()).unwrap_or_default(),
        consul_listen: text("consul"),
        consul_datacenter: text("consul_datacenter"),
        consul_cas: is_set("consul_cas"),
        check_networks: check_networks.iter().filter_map(|network| network.parse().ok()).collect(),
        zone_tag: text("zone_tag"),
        ack_limit: text("ack_limit").and_then(|word| word.parse().ok()).unwrap_or_default(),
        crash_detection: text("crash_detection").and_then(|word| word.parse().ok()).unwrap_or_default(),
        dashboard: pages,
        log_filter: text("log"),
        log_format: text("log_format"),
        store_bytes_max: number("store_bytes_max").unwrap_or(STORE_BYTES_MAX),
        store_memory_max: number("store_memory_max"),
        history_bytes_max: number("history_bytes_max"),
        history_retention_ms: number("history_retention_ms").unwrap_or(HISTORY_RETENTION_MS),
        drain_ms: number("drain_ms").unwrap_or(DRAIN_MS),
        leave_timeout_ms: number("leave_timeout_ms").unwrap_or(LEAVE_TIMEOUT_MS),
        tuning,
        value_origins: origins,
    })
}

/// Returns the configured service instances.
fn configured_instances(given: &RawSettings) -> Result<Vec<ConfiguredInstance>, InvalidConfig> {
    let Some((list, origin)) = given.get("services") else { return Ok(Vec::new()) };
    services::parse_instances(list).map_err(|why| InvalidConfig::new(origin, format!("'services': {why}")))
}

/// Returns the certificate files, if any are configured.
fn certificate_files(
    given: &RawSettings,
    path: impl Fn(&str) -> Result<Option<PathBuf>, InvalidConfig>,
) -> Result<Option<CertificateFiles>, InvalidConfig> {
    if let (Some(cert), Some(key)) = (path("tls.cert")?, path("tls.key")?) {
        return Ok(Some(CertificateFiles { ca: path("tls.ca")?, ..CertificateFiles::new(cert, key) }));
    }
    match ["tls.cert", "tls.key", "tls.ca"].into_iter().find_map(|key| given.get(key)) {
        None => Ok(None),
        Some((_, origin)) => Err(InvalidConfig::new(
            origin,
            "'tls.cert' and 'tls.key' must be set together, and 'tls.ca' requires both, because a node that verifies \
             its peers' certificates needs one itself",
        )),
    }
}

type RawSettings = BTreeMap<String, (serde_json::Value, String)>;

/// Checks that every key is known and that every value has its key's type.
fn check_types(given: BTreeMap<String, Value>) -> Result<RawSettings, InvalidConfig> {
    let known = all_keys();
    let mut checked = RawSettings::new();
    for (name, value) in given {
        let origin = value_origin(&value).unwrap_or("configuration").to_owned();
        let Some(key) = known.iter().find(|key| key.name == name) else {
            return Err(InvalidConfig::new(origin, keys::unknown_key_message(&name)));
        };
        let value = key.allowed.normalize(to_json(&value));
        if value.is_null() {
            return Err(InvalidConfig::new(
                origin,
                format!("'{name}' has no value; give it one, or remove the line"),
            ));
        }
        key.allowed
            .check(&value)
            .map_err(|why| InvalidConfig::new(&origin, format!("'{name}' cannot be {value}: {why}")))?;
        checked.insert(name, (value, origin));
    }
    Ok(checked)
}

/// Returns the origin of a value. A merged table has none of its own, so the origin of one of its fields is
/// used.
fn value_origin(value: &Value) -> Option<&str> {
    let inner = || match &value.kind {
        ValueKind::Table(fields) => fields.values().find_map(value_origin),
        _ => None,
    };
    value.origin().or_else(inner)
}

fn dns_domains(texts: &[String], given: &RawSettings) -> Result<Vec<Domain>, InvalidConfig> {
    let Some((_, origin)) = given.get("dns_domains") else { return Ok(vec![Domain::default()]) };
    if texts.is_empty() {
        return Err(InvalidConfig::new(
            origin,
            "'dns_domains' cannot be empty; omit 'dns' to turn DNS off".to_owned(),
        ));
    }
    let domains: Result<Vec<Domain>, _> = texts.iter().map(|text| text.parse()).collect();
    domains.map_err(|error| InvalidConfig::new(origin, format!("'dns_domains': {error}")))
}

/// Fails if another setting would leave a flag without effect. A variable can be overridden, as those of the image are.
fn check_no_ignored_flag(given: &RawSettings) -> Result<(), InvalidConfig> {
    for (key, overriding_key) in [("key_file", "insecure"), ("in_memory", "data_dir")] {
        if let Some((_, flag)) = given.get(key)
            && flag.starts_with("--")
            && let Some((value, origin)) = given.get(overriding_key)
            && value != false
        {
            let why = format!("it contradicts '{overriding_key}' from {origin}; remove one of them");
            return Err(InvalidConfig::new(flag, why));
        }
    }
    Ok(())
}

/// Validates a string. The error describes the allowed values.
type Check = fn(&str) -> Result<(), String>;

/// Validates the names of the node, the cluster and the datacenter, and the listen addresses.
fn check_names_and_addresses(given: &RawSettings) -> Result<(), InvalidConfig> {
    let checks: [(&str, Check); 6] = [
        ("name", check_node_name),
        ("cluster", check_cluster_name),
        ("listen", parse::check_host_and_port),
        ("dns", parse::check_host_and_port),
        ("consul", parse::check_host_and_port),
        ("consul_datacenter", check_datacenter_name),
    ];
    for (key, check) in checks {
        if let Some((value, origin)) = given.get(key) {
            check(value.as_str().unwrap_or_default())
                .map_err(|why| InvalidConfig::new(origin, format!("'{key}' cannot be {value}: {why}")))?;
        }
    }
    Ok(())
}

fn check_node_name(text: &str) -> Result<(), String> {
    NodeId::new(text).map(drop).map_err(|error| format!("it {error}"))
}

fn check_cluster_name(text: &str) -> Result<(), String> {
    if (1..=CLUSTER_BYTES_MAX).contains(&text.len()) { Ok(()) } else { Err(ConfigError::Cluster.to_string()) }
}

fn check_datacenter_name(text: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_valid = !text.is_empty() && text.bytes().all(is_allowed);
    if is_valid { Ok(()) } else { Err("it must consist of letters, digits, '-' and '_'".to_owned()) }
}

/// Checks that `read` accepts every string of a list.
fn check_each<T, E: fmt::Display>(
    key: &str,
    texts: &[String],
    given: &RawSettings,
    read: impl Fn(&str) -> Result<T, E>,
) -> Result<(), InvalidConfig> {
    for text in texts {
        read(text).map_err(|error| {
            let origin = given.get(key).map_or(DEFAULT, |(_, origin)| origin.as_str());
            InvalidConfig::new(origin, format!("'{key}': {error}"))
        })?;
    }
    Ok(())
}

/// Applies the configured values to the default tuning and validates the result.
fn build_tuning(given: &RawSettings) -> Result<Tuning, InvalidConfig> {
    let mut fields = serde_json::to_value(Tuning::default()).expect("a tuning encodes");
    for key in all_keys() {
        if let (Some(field), Some((value, _))) = (&key.tuning_field, given.get(&key.name)) {
            fields[field] = key.allowed.to_tuning_value(value);
        }
    }
    let tuning: Tuning = serde_json::from_value(fields).map_err(|error| {
        InvalidConfig::new("configuration", format!("{error}; this is a bug in rumormill"))
    })?;
    tuning.check().map_err(|error| {
        let key = config_key_of_error(error);
        let origin = key.and_then(|key| given.get(key)).map_or(DEFAULT, |(_, origin)| origin.as_str());
        let key = key.map_or_else(String::new, |key| format!("'{key}': "));
        InvalidConfig::new(origin, format!("{key}{error}"))
    })?;
    Ok(tuning)
}

/// Returns the key to which a validation error refers.
fn config_key_of_error(error: ConfigError) -> Option<&'static str> {
    Some(match error {
        ConfigError::Fanout => "fanout",
        ConfigError::Arity => "arity",
        ConfigError::Interval => "interval_ms",
        ConfigError::Jitter => "jitter_percent",
        ConfigError::Probe => "probe_ms",
        ConfigError::IndirectProbes => "indirect_probes",
        ConfigError::LocalHealth => "local_health_max",
        ConfigError::Forget => "forget_ms",
        ConfigError::Links => "links_max",
        ConfigError::Limiter(_) => "limiter",
        ConfigError::Cluster => "cluster",
        #[allow(unreachable_patterns, reason = "new variants have self-contained messages")]
        _ => return None,
    })
}

fn to_json(value: &Value) -> serde_json::Value {
    match &value.kind {
        ValueKind::Nil => serde_json::Value::Null,
        ValueKind::Boolean(value) => (*value).into(),
        ValueKind::I64(value) => (*value).into(),
        ValueKind::U64(value) => (*value).into(),
        ValueKind::I128(value) => i64::try_from(*value).map_or_else(|_| value.to_string().into(), Into::into),
        ValueKind::U128(value) => u64::try_from(*value).map_or_else(|_| value.to_string().into(), Into::into),
        ValueKind::Float(value) => (*value).into(),
        ValueKind::String(value) => value.as_str().into(),
        ValueKind::Array(values) => values.iter().map(to_json).collect(),
        ValueKind::Table(fields) => {
            fields.iter().map(|(name, value)| (name.clone(), to_json(value))).collect()
        }
    }
}

#[cfg(test)]
mod tests;
