//! Finds the names in a compiled template that no machine knows.
//!
//! The engine resolves a name only when it reaches it, so a template can work with an unknown name in a branch. A finding
//! is therefore fatal only if every render reaches it, and fails there.

use super::methods;
use minijinja::machinery::{Instruction, Instructions, get_compiled_template};
use minijinja::{Environment, Template, tests};
use std::collections::BTreeSet;
use std::fmt;

/// The names that the engine defines within loops, macros and blocks.
const IMPLICIT_NAMES: [&str; 4] = ["caller", "loop", "self", "super"];

pub(super) struct Finding {
    template: String,
    line: usize,
    problem: Problem,
    pub(super) is_fatal: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    Filter(String),
    Test(String),
    Function(String),
    Method(String),
    Variable(String),
    OtherTemplate,
}

/// An instruction, and its place in the template.
struct Step<'a> {
    instruction: &'a Instruction<'a>,
    line: usize,
    /// Whether every render reaches the instruction, unless it fails earlier.
    is_unconditional: bool,
}

pub(super) fn calls_function(template: &Template, function: &str) -> bool {
    let is_call =
        |step: &Step| matches!(step.instruction, Instruction::CallFunction(name, _) if *name == function);
    list_steps(template).iter().any(is_call)
}

/// Returns the first use of each unknown name, and each fatal use.
pub(super) fn find_unknown_names(template: &Template, environment: &Environment) -> Vec<Finding> {
    let steps = list_steps(template);
    let mut known: BTreeSet<&str> =
        environment.globals().map(|(name, _)| name).chain(IMPLICIT_NAMES).collect();
    let mut fields = BTreeSet::from(methods::NAMES);
    for step in &steps {
        match step.instruction {
            Instruction::StoreLocal(name) => {
                known.insert(name);
            }
            Instruction::SetAttr(name) | Instruction::BuildMacro(name, ..) => {
                fields.insert(name);
            }
            _ => {}
        }
    }
    let state = environment.empty_state();
    let mut reported = BTreeSet::new();
    let mut findings = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let (problem, fails) = match *step.instruction {
            Instruction::ApplyFilter(name, ..) if !tests::is_filter(&state, &without_whitespace(name)) => {
                (Problem::Filter(name.to_owned()), true)
            }
            Instruction::PerformTest(name, ..) if !tests::is_test(&state, &without_whitespace(name)) => {
                (Problem::Test(name.to_owned()), true)
            }
            Instruction::CallFunction(name, _) if !known.contains(name) => {
                (Problem::Function(name.to_owned()), true)
            }
            // A map can contain a macro under any name.
            Instruction::CallMethod(name, _) if !fields.contains(name) => {
                (Problem::Method(name.to_owned()), false)
            }
            Instruction::Lookup(name) if !known.contains(name) => {
                (Problem::Variable(name.to_owned()), steps.get(index + 1).is_some_and(rejects_undefined))
            }
            Instruction::Include(_) | Instruction::LoadBlocks => {
                let loaded = index.checked_sub(1).map(|previous| &steps[previous]);
                let name = loaded.and_then(constant_text);
                if name == Some(template.name()) {
                    continue;
                }
                let is_optional = matches!(step.instruction, Instruction::Include(true));
                let is_constant = name.is_some() && loaded.is_some_and(|loaded| loaded.is_unconditional);
                (Problem::OtherTemplate, is_constant && !is_optional)
            }
            _ => continue,
        };
        let is_fatal = fails && step.is_unconditional;
        if reported.insert(problem.clone()) || is_fatal {
            findings.push(Finding {
                template: template.name().to_owned(),
                line: step.line,
                problem,
                is_fatal,
            });
        }
    }
    findings
}

fn list_steps<'a>(template: &'a Template<'a, 'a>) -> Vec<Step<'a>> {
    let compiled = get_compiled_template(template);
    let mut steps = Vec::new();
    append_steps(&compiled.instructions, true, &mut steps);
    for block in compiled.blocks.values() {
        append_steps(block, false, &mut steps);
    }
    steps
}

fn append_steps<'a>(instructions: &'a Instructions<'a>, always_runs: bool, steps: &mut Vec<Step<'a>>) {
    // The end of the code that some jump skips. It includes the bodies of loops and macros.
    let mut skipped_until = 0;
    let mut index = 0;
    while let Some(instruction) = instructions.get(index) {
        let line = instructions.get_line(index).unwrap_or(1);
        steps.push(Step { instruction, line, is_unconditional: always_runs && index >= skipped_until });
        if let Instruction::Jump(target)
        | Instruction::JumpIfFalse(target)
        | Instruction::JumpIfFalseOrPop(target)
        | Instruction::JumpIfTrueOrPop(target)
        | Instruction::Iterate(target) = *instruction
        {
            skipped_until = skipped_until.max(target);
        }
        index += 1;
    }
}

/// Returns `true` if the step fails when the latest value is undefined.
fn rejects_undefined(step: &Step) -> bool {
    matches!(
        step.instruction,
        Instruction::Emit | Instruction::GetAttr(_) | Instruction::PushLoop(_) | Instruction::StringConcat
    )
}

fn constant_text<'a>(step: &Step<'a>) -> Option<&'a str> {
    match step.instruction {
        Instruction::LoadConst(value) => value.as_str(),
        _ => None,
    }
}

/// Normalises a name with dots, as the engine does.
fn without_whitespace(name: &str) -> String {
    name.split_ascii_whitespace().collect()
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: ", self.template, self.line)?;
        match &self.problem {
            Problem::Filter(name) => write!(f, "the filter `{name}` is unknown"),
            Problem::Test(name) => write!(f, "the test `{name}` is unknown"),
            Problem::Function(name) => write!(f, "the function `{name}` is unknown"),
            Problem::Method(name) => write!(f, "the method `{name}` is unknown"),
            Problem::Variable(name) => {
                write!(
                    f,
                    "the variable `{name}` is never defined; templates read their data with key() and env()"
                )
            }
            Problem::OtherTemplate => f.write_str("a template cannot include, import or extend another file"),
        }
    }
}
