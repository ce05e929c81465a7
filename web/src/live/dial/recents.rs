//! The list of recently used node addresses, newest first, and its stored format. The `browser` module
//! provides the storage.

pub const RECENTS_MAX: usize = 8;

/// Returns the list with `label` moved or added to the front.
pub fn with(recents: &[String], label: &str) -> Vec<String> {
    let others = recents.iter().filter(|other| *other != label).cloned();
    std::iter::once(label.to_owned()).chain(others).take(RECENTS_MAX).collect()
}

/// Parses the output of [`to_text`]. Invalid input yields an empty list.
pub fn from_text(text: &str) -> Vec<String> {
    let mut recents: Vec<String> = serde_json::from_str(text).unwrap_or_default();
    recents.truncate(RECENTS_MAX);
    recents
}

pub fn to_text(recents: &[String]) -> String {
    serde_json::Value::from(recents).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_address_is_first_and_duplicates_are_removed() {
        let recents = with(&with(&with(&[], "a"), "b"), "a");
        assert_eq!(recents, ["a", "b"]);
        assert_eq!(from_text(&to_text(&recents)), recents);
    }

    #[test]
    fn list_is_bounded_and_corrupt_data_is_discarded() {
        let mut recents = Vec::new();
        for at in 0..100 {
            recents = with(&recents, &at.to_string());
        }
        assert_eq!((recents.len(), recents[0].as_str()), (RECENTS_MAX, "99"));
        assert_eq!(from_text("not a list"), Vec::<String>::new());
        assert_eq!(from_text("[1, 2]"), Vec::<String>::new());
    }
}
