//! Reads `deploy/kubernetes.yaml`, so that tests run nodes with the settings of its pods.

use serde_json::Value;
use std::collections::BTreeMap;

const MANIFEST: &str = include_str!("../../../deploy/kubernetes.yaml");

/// Returns the resources of the manifest.
pub fn resources() -> Vec<Value> {
    serde_saphyr::from_multiple(MANIFEST).expect("the manifest is YAML")
}

/// Returns the command in the manifest's comments that creates `tls.crt` and `tls.key`.
pub fn certificate_command() -> String {
    let start = MANIFEST.find("openssl req").expect("the comments create a certificate");
    let (command, _) = MANIFEST[start..].split_once("kubectl").expect("another command follows");
    command.replace('#', "")
}

/// Returns the container of the stateful set.
pub fn container() -> Value {
    let set = resources().into_iter().find(|resource| resource["kind"] == "StatefulSet");
    set.expect("a StatefulSet")["spec"]["template"]["spec"]["containers"][0].clone()
}

/// Returns the environment variables of a pod in the namespace `default`, with their references resolved.
pub fn pod_environment(pod: &str) -> BTreeMap<String, String> {
    let mut environment = BTreeMap::<String, String>::new();
    for variable in container()["env"].as_array().expect("a list") {
        let mut value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
            Some("metadata.name") => pod.to_owned(),
            Some("metadata.namespace") => "default".to_owned(),
            _ => variable["value"].as_str().expect("a literal value").to_owned(),
        };
        for (name, known) in &environment {
            value = value.replace(&format!("$({name})"), known);
        }
        environment.insert(variable["name"].as_str().expect("a name").to_owned(), value);
    }
    environment
}
