//! Rewrites the advice in a node's errors and warnings for the command line.
//!
//! A node names a field of the request as "the field `create`", and a field with a value as "the field `without` naming n1".
//! The user of a command passes flags instead: `--create` and `--without n1`.

/// The fields that a node's messages name, each with the flag that sets it.
const FLAGS: [(&str, &str); 20] = [
    ("alone", "--alone"),
    ("canary_tag", "--canary-tag"),
    ("create", "--create"),
    ("force", "--force"),
    ("id", "--id"),
    ("ignore_capacity", "--ignore-capacity"),
    ("max_failures", "--max-failures"),
    ("no_canaries", "--no-canaries"),
    ("persist", "--persist"),
    ("repair", "--repair"),
    ("retry", "--retry"),
    ("soak_ms", "--soak"),
    ("spread_ms", "--spread"),
    ("to", "--to"),
    ("to_us", "--to"),
    ("try_keys", "--try-keys"),
    ("unchecked", "--unchecked"),
    ("version", "--to"),
    ("warm_up_ms", "--warm-up"),
    ("without", "--without"),
];

/// Replaces each field that `message` names with its flag.
pub(crate) fn with_flags(message: &str) -> String {
    let mut text = message.to_owned();
    for (field, flag) in FLAGS {
        let phrase = format!("the field `{field}`");
        text = text.replace(&format!("{phrase} naming"), flag);
        text = text.replace(&phrase, flag);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_api::InstanceBody;
    use rumormill_api::deployments::DeployRequest;
    use rumormill_api::history::{KeyRollback, PrefixRollback};
    use rumormill_api::revisions::BundleRollback;
    use rumormill_api::rollouts::RolloutRequest;
    use serde::de::DeserializeOwned;

    #[test]
    fn fields_are_replaced_with_flags() {
        let cases = [
            ("pass the field `create` for the first one", "pass --create for the first one"),
            ("neither the field `warm_up_ms` nor the field `repair`", "neither --warm-up nor --repair"),
            ("with the field `without` naming n1", "with --without n1"),
            ("the field `to_us` naming 1 or the field `to_us` naming 2", "--to 1 or --to 2"),
            ("unknown field `force`", "unknown field `force`"),
            ("the field `other`", "the field `other`"),
        ];
        for (message, expected) in cases {
            assert_eq!(with_flags(message), expected);
        }
    }

    #[test]
    fn each_field_exists_in_its_requests() {
        for (field, _) in FLAGS {
            match field {
                "alone" => check_field::<RolloutRequest>(field),
                "id" | "persist" => check_field::<InstanceBody>(field),
                "to" => check_field::<BundleRollback>(field),
                "to_us" => check_field::<PrefixRollback>(field),
                "version" => check_field::<KeyRollback>(field),
                "force" => {
                    check_field::<DeployRequest>(field);
                    check_field::<PrefixRollback>(field);
                }
                "repair" | "unchecked" | "warm_up_ms" | "without" => {
                    check_field::<DeployRequest>(field);
                    check_field::<RolloutRequest>(field);
                }
                _ => check_field::<DeployRequest>(field),
            }
        }
    }

    fn check_field<T: DeserializeOwned>(field: &str) {
        let is_unknown = |name: &str| {
            let parsed = serde_json::from_str::<T>(&format!(r#"{{"{name}": null}}"#));
            parsed.is_err_and(|error| error.to_string().starts_with("unknown field"))
        };
        let request = std::any::type_name::<T>();
        assert!(is_unknown("no_such_field"), "{request} accepts any field");
        assert!(!is_unknown(field), "{request} has no field `{field}`");
    }
}
