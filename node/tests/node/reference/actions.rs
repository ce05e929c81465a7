//! Generates the list of a scenario's actions from the source of their types.

use std::path::Path;
use syn::{Attribute, Expr, ExprLit, Field, Fields, GenericArgument, Item, Lit, Meta, PathArguments, Type};

const INTRODUCTION: &str = "\
# Actions of a scenario

A [scenario](scenarios.md) writes an action as its name with its fields, such as `{crash: {node: 3}}`, or only as its name if it has no
fields. Nodes are numbered from 0. A *frame* is a message on a link.
";

/// The documented types, each with its file in `crates/sim/src` and its heading.
const TYPES: [(&str, &str, &str); 9] = [
    ("Act", "scenario/act.rs", "Action"),
    ("Latency", "latency.rs", "Latency"),
    ("Network", "scenario/mod.rs", "Network"),
    ("RolloutStep", "scenario/rollout.rs", "Rollout step"),
    ("Defect", "scenario/rollout.rs", "Defect"),
    ("Symptom", "scenario/rollout.rs", "Symptom"),
    ("ServiceBehaviour", "scenario/rollout.rs", "Service behaviour"),
    ("StartOptions", "scenario/rollout.rs", "Start options"),
    ("RolloutRule", "scenario/rollout.rs", "Rollout rule"),
];

pub(super) fn page() -> String {
    let mut page = INTRODUCTION.to_owned();
    for (name, file, heading) in TYPES {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/sim/src").join(file);
        let source = std::fs::read_to_string(path).expect("the source file exists");
        let items = syn::parse_file(&source).expect("the source is valid").items;
        let table = items.iter().find_map(|item| table_of(item, name)).expect("the file defines the type");
        page += &format!("\n## {heading}\n\n{table}");
    }
    page
}

/// Returns a table of the variants or fields of `item`, if it is the type `name`.
fn table_of(item: &Item, name: &str) -> Option<String> {
    match item {
        Item::Enum(item) if item.ident == name => {
            let mut table = "| Name | Meaning | Fields |\n|---|---|---|\n".to_owned();
            for variant in &item.variants {
                let name = kebab_case(&variant.ident.to_string());
                let fields = describe_fields(&variant.fields);
                table += &format!("| `{name}` | {} | {fields} |\n", documentation(&variant.attrs));
            }
            Some(table)
        }
        Item::Struct(item) if item.ident == name => {
            let mut table = "| Field | Type | Meaning |\n|---|---|---|\n".to_owned();
            for field in &item.fields {
                let name = field.ident.as_ref().expect("the fields have names");
                let kind = describe_field_type(field, has_default(&item.attrs));
                table += &format!("| `{name}` | {kind} | {} |\n", documentation(&field.attrs));
            }
            Some(table)
        }
        _ => None,
    }
}

fn describe_fields(fields: &Fields) -> String {
    let describe = |field: &Field| match &field.ident {
        Some(name) => {
            format!("`{name}` ({}): {}", describe_field_type(field, false), documentation(&field.attrs))
        }
        None => format!("Its value: {}", describe_type(&field.ty)),
    };
    fields.iter().map(describe).collect::<Vec<_>>().join("<br>")
}

fn describe_field_type(field: &Field, has_struct_default: bool) -> String {
    let kind = describe_type(&field.ty);
    if has_struct_default || has_default(&field.attrs) { format!("{kind}, optional") } else { kind }
}

fn describe_type(kind: &Type) -> String {
    let Type::Path(path) = kind else { panic!("a field has an unsupported type") };
    let segment = path.path.segments.last().expect("a path has a segment");
    let inner = || {
        let PathArguments::AngleBracketed(list) = &segment.arguments else { panic!("the type is generic") };
        let Some(GenericArgument::Type(inner)) = list.args.first() else { panic!("the argument is a type") };
        describe_type(inner)
    };
    match segment.ident.to_string().as_str() {
        "u32" | "u64" | "i32" | "i64" => "integer".into(),
        "Duration" => "microseconds".into(),
        "bool" => "boolean".into(),
        "String" => "string".into(),
        "Value" => "any value".into(),
        "Health" => "`up`, `degraded` or `down`".into(),
        "Tuning" => "[settings](../../core/src/base/config.rs), as in the scenario's `tuning`".into(),
        "Option" => inner(),
        "Vec" => format!("[{}, …]", inner()),
        name => {
            let (.., heading) =
                TYPES.iter().find(|(known, ..)| *known == name).expect("the type is in `TYPES`");
            let heading = heading.to_lowercase();
            format!("[{heading}](#{})", heading.replace(' ', "-"))
        }
    }
}

fn has_default(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        Meta::List(list) => list.path.is_ident("serde") && list.tokens.to_string().starts_with("default"),
        _ => false,
    })
}

/// Returns a doc comment as one line, without its links and in the terms of YAML.
fn documentation(attributes: &[Attribute]) -> String {
    let mut text = String::new();
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("doc")) {
        if let Meta::NameValue(pair) = &attribute.meta
            && let Expr::Lit(ExprLit { lit: Lit::Str(line), .. }) = &pair.value
        {
            text += &line.value();
        }
    }
    while let Some((before, rest)) = text.split_once('[') {
        let (label, rest) = rest.split_once("](").expect("a link has a target");
        let (_, after) = rest.split_once(')').expect("the target has an end");
        text = format!("{before}{label}{after}");
    }
    text.trim().replace("`None`", "`null`")
}

fn kebab_case(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push('-');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
