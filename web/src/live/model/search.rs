//! Matches the text of a search field.

/// The words of a search, in lower case.
#[derive(Debug)]
pub struct Search(Vec<String>);

impl Search {
    pub fn new(text: &str) -> Self {
        Self(text.split_whitespace().map(str::to_lowercase).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `true` if each word occurs in some field, ignoring case. Reads no more fields than necessary.
    pub fn matches(&self, fields: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        let mut missing: Vec<&String> = self.0.iter().collect();
        let mut fields = fields.into_iter();
        while !missing.is_empty() {
            let Some(field) = fields.next() else { return false };
            let field = field.as_ref().to_lowercase();
            missing.retain(|word| !field.contains(*word));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_words_must_match() {
        for (text, expected) in [(" ", true), ("T042 17", true), ("blue t042", true), ("t042 18", false)] {
            assert_eq!(Search::new(text).matches(["tenant/t042/setting-17", "Blue"]), expected, "{text}");
        }
    }
}
