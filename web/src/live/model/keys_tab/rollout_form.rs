//! The options of a new rollout, and the request that they describe. The node validates the waves and the limits.

use crate::live::model::services::grouped;
use rumormill_api::InstanceView;
use rumormill_api::exact::Json;
use rumormill_api::rollouts::RolloutRequest;
use rumormill_core::NodeId;
use rumormill_core::service_name;

/// The fields as the user typed them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RolloutForm {
    pub service: String,
    pub waves: String,
    pub soak_s: String,
    /// Empty for the default.
    pub warm_up_s: String,
    pub deadline_minutes: String,
    /// Node names, separated by commas or spaces.
    pub excluded_nodes: String,
    pub allows_unchecked: bool,
    pub repairs: bool,
}

impl RolloutForm {
    /// Creates a form with the defaults of `rollout start`. It selects a service whose name is a segment of the key,
    /// or else the only service.
    pub fn new(key: &str, instances: &[InstanceView]) -> Self {
        let services = grouped(instances);
        let is_in_key = |name| key.split('/').any(|segment| service_name::is_same(segment, name));
        let mut suggested = services.iter().find(|service| is_in_key(service.name));
        if services.len() == 1 {
            suggested = services.first();
        }
        Self {
            service: suggested.map(|service| service.name.to_owned()).unwrap_or_default(),
            waves: "1,10%,100%".to_owned(),
            soak_s: "30".to_owned(),
            warm_up_s: String::new(),
            deadline_minutes: "15".to_owned(),
            excluded_nodes: String::new(),
            allows_unchecked: false,
            repairs: false,
        }
    }

    /// Returns the body of a dry run, or of a start if `plan` is the plan of a dry run.
    ///
    /// # Errors
    /// Returns a message for the user if a field is invalid.
    pub fn request_body(&self, value: &Json, plan: Option<String>) -> Result<String, &'static str> {
        if self.service.is_empty() {
            return Err("Select the service that uses this key.");
        }
        let soak_s: u32 =
            self.soak_s.trim().parse().map_err(|_| "The soak must be a whole number of seconds.")?;
        let deadline_minutes: u32 = self
            .deadline_minutes
            .trim()
            .parse()
            .map_err(|_| "The deadline must be a whole number of minutes.")?;
        let mut request = RolloutRequest::new(&self.service, value.clone());
        request.waves = Some(self.waves.trim().to_owned());
        request.soak_ms = Some(u64::from(soak_s) * 1_000);
        request.deadline_ms = Some(u64::from(deadline_minutes) * 60_000);
        for name in self.excluded_nodes.split([',', ' ']).filter(|name| !name.is_empty()) {
            request.without.push(NodeId::new(name).map_err(|_| "“Without nodes” contains an invalid name.")?);
        }
        if !self.warm_up_s.trim().is_empty() {
            let warm_up_s: u32 = self
                .warm_up_s
                .trim()
                .parse()
                .map_err(|_| "The warm-up must be a whole number of seconds.")?;
            request.warm_up_ms = Some(u64::from(warm_up_s) * 1_000);
        }
        request.repair = self.repairs;
        request.unchecked = self.allows_unchecked;
        request.dry_run = plan.is_none();
        request.plan = plan;
        Ok(serde_json::to_string(&request).expect("a request is serialisable"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, instance};
    use crate::live::model::values::value_from;
    use rumormill_core::Health;

    fn form(key: &str, services: &[&str]) -> RolloutForm {
        let instances: Vec<_> = services.iter().map(|name| instance("a", name, Health::Up)).collect();
        RolloutForm::new(key, &instances)
    }

    #[test]
    fn service_is_suggested_only_if_it_is_evident() {
        assert_eq!(form("config/shop", &["auth", "shop"]).service, "shop");
        assert_eq!(form("config", &["shop", "shop"]).service, "shop");
        assert_eq!(form("workshop", &["auth", "shop"]).service, "");
        assert_eq!(form("config", &[]).service, "");
    }

    #[test]
    fn request_keeps_every_digit_and_starts_only_with_a_plan() {
        let form = RolloutForm { excluded_nodes: "a, b".to_owned(), ..form("config", &["shop"]) };
        let number = "123456789012345678901234567891";
        for plan in [None, Some("hash".to_owned())] {
            let body = form.request_body(&value_from(number), plan.clone()).unwrap();
            let request: RolloutRequest = serde_json::from_str(&body).unwrap();
            assert_eq!(request.value.0.get(), number);
            assert_eq!(request.dry_run, plan.is_none());
            assert_eq!(request.plan, plan);
            assert_eq!(request.without, [id("a"), id("b")]);
            assert_eq!(request.soak_ms, Some(30_000));
            assert_eq!(request.deadline_ms, Some(900_000));
            assert_eq!(request.warm_up_ms, None);
        }
    }

    #[test]
    fn invalid_fields_are_named() {
        let valid = || form("config", &["shop"]);
        for (form, expected) in [
            (form("config", &[]), "service"),
            (RolloutForm { soak_s: "5m".to_owned(), ..valid() }, "soak"),
            (RolloutForm { warm_up_s: "-1".to_owned(), ..valid() }, "warm-up"),
            (RolloutForm { deadline_minutes: String::new(), ..valid() }, "deadline"),
            (RolloutForm { excluded_nodes: "ä".to_owned(), ..valid() }, "Without"),
        ] {
            let error = form.request_body(&value_from("1"), None).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
