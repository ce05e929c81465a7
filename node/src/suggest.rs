//! "Did you mean" suggestions for mistyped names.

/// Minimum Jaro-Winkler similarity (0 to 1) for a suggestion.
const SIMILARITY_MIN: f64 = 0.82;

/// Returns the candidate that is most similar to `name`, if it is similar enough.
///
/// ```
/// use rumormill_node::suggest::suggest;
/// assert_eq!(suggest("fanuot", ["fanout", "arity"]), Some("fanout"));
/// assert_eq!(suggest("colour", ["fanout", "arity"]), None);
/// ```
pub fn suggest<'a>(name: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let name = name.to_lowercase().replace('-', "_");
    let similarity = names.into_iter().map(|other| (strsim::jaro_winkler(&name, other), other));
    let (similarity, near) = similarity.max_by(|one, other| one.0.total_cmp(&other.0))?;
    (similarity >= SIMILARITY_MIN).then_some(near)
}
