//! Parses a filter by recursive descent.
//!
//! ```text
//! disjunction = conjunction { "or" conjunction }
//! conjunction = operand { "and" operand }
//! operand     = "not" operand | "(" disjunction ")" | condition
//! condition   = value [ "not" ] "in" selector
//!             | selector ( "==" | "!=" | [ "not" ] "contains" ) value
//!             | selector "is" [ "not" ] "empty"
//! selector    = name { "." name | "[" string "]" }
//! ```

use super::expression::{Condition, Expression};
use super::lexer::{Token, tokenize};
use super::schema::{Operator, Type};

/// Maximum length of a filter.
const BYTES_MAX: usize = 4_096;

/// Maximum number of parentheses and `not` operators around a condition.
const DEPTH_MAX: usize = 16;

/// Maximum number of conditions. It bounds the work for each element of a response.
const CONDITIONS_MAX: usize = 32;

struct Parser<'a> {
    /// The tokens that have not been consumed yet.
    tokens: &'a [Token<'a>],
    element: Type,
    condition_count: usize,
}

/// Parses a filter for elements of the given type.
pub(super) fn parse(text: &str, element: Type) -> Result<Expression, String> {
    if text.len() > BYTES_MAX {
        return Err(format!("it is longer than {BYTES_MAX} bytes; shorten it"));
    }
    let tokens = tokenize(text)?;
    let mut parser = Parser { tokens: &tokens, element, condition_count: 0 };
    let expression = parser.disjunction(0)?;
    if !parser.tokens.is_empty() {
        return Err(parser.expected("'and', 'or' or the end"));
    }
    Ok(expression)
}

impl Parser<'_> {
    fn disjunction(&mut self, depth: usize) -> Result<Expression, String> {
        let mut left = self.conjunction(depth)?;
        while self.accept("or") {
            let right = self.conjunction(depth)?;
            left = Expression::Or(Box::new(left), Box::new(right));
        }
        Ok(left)
    }

    fn conjunction(&mut self, depth: usize) -> Result<Expression, String> {
        let mut left = self.operand(depth)?;
        while self.accept("and") {
            let right = self.operand(depth)?;
            left = Expression::And(Box::new(left), Box::new(right));
        }
        Ok(left)
    }

    fn operand(&mut self, depth: usize) -> Result<Expression, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels of nesting; simplify it"));
        }
        if self.accept("not") {
            let inner = self.operand(depth + 1)?;
            return Ok(Expression::Not(Box::new(inner)));
        }
        if self.accept("(") {
            let inner = self.disjunction(depth + 1)?;
            self.require(")")?;
            return Ok(inner);
        }
        self.condition_count += 1;
        if self.condition_count > CONDITIONS_MAX {
            return Err(format!("it has more than {CONDITIONS_MAX} conditions; simplify it"));
        }
        let condition = match self.tokens {
            [_, Token::Word("in"), ..] | [_, Token::Word("not"), Token::Word("in"), ..] => {
                self.membership()?
            }
            _ => self.comparison()?,
        };
        Ok(Expression::Condition(condition))
    }

    /// Parses a condition that starts with its value.
    fn membership(&mut self) -> Result<Condition, String> {
        let value = self.value()?;
        let is_negated = self.accept("not");
        self.require("in")?;
        let selector = self.selector()?;
        self.element.condition(&selector, Operator::Contains(value), is_negated)
    }

    /// Parses a condition that starts with its selector.
    fn comparison(&mut self) -> Result<Condition, String> {
        let selector = self.selector()?;
        if self.accept("is") {
            let is_negated = self.accept("not");
            self.require("empty")?;
            return self.element.condition(&selector, Operator::IsEmpty, is_negated);
        }
        let is_unequal = self.accept("!=");
        if is_unequal || self.accept("==") {
            let value = self.value()?;
            return self.element.condition(&selector, Operator::Equals(value), is_unequal);
        }
        let is_negated = self.accept("not");
        if self.accept("matches") {
            return Err(
                "Rumormill has no regular expressions; use 'contains' instead of 'matches'".to_owned()
            );
        }
        if !self.accept("contains") {
            return Err(self.expected("'==', '!=', 'in', 'contains' or 'is empty'"));
        }
        let value = self.value()?;
        self.element.condition(&selector, Operator::Contains(value), is_negated)
    }

    fn selector(&mut self) -> Result<Vec<String>, String> {
        let [Token::Word(first), rest @ ..] = self.tokens else {
            return Err(self.expected("a selector"));
        };
        self.tokens = rest;
        let mut names: Vec<String> = first.split('.').map(str::to_owned).collect();
        loop {
            match self.tokens {
                [Token::Symbol("["), Token::Quoted(name), Token::Symbol("]"), rest @ ..] => {
                    names.push(name.clone());
                    self.tokens = rest;
                }
                [Token::Word(word), rest @ ..] if word.starts_with('.') => {
                    names.extend(word.split('.').skip(1).map(str::to_owned));
                    self.tokens = rest;
                }
                _ => break,
            }
        }
        if names.iter().any(String::is_empty) {
            return Err(format!("the selector '{}' contains an empty name", names.join(".")));
        }
        Ok(names)
    }

    fn value(&mut self) -> Result<String, String> {
        let [token @ (Token::Word(_) | Token::Quoted(_)), rest @ ..] = self.tokens else {
            return Err(self.expected("a value"));
        };
        self.tokens = rest;
        Ok(token.text().to_owned())
    }

    /// Consumes the next token and returns `true` if it is the given keyword or symbol.
    fn accept(&mut self, wanted: &str) -> bool {
        match self.tokens {
            [Token::Word(text) | Token::Symbol(text), rest @ ..] if *text == wanted => {
                self.tokens = rest;
                true
            }
            _ => false,
        }
    }

    fn require(&mut self, wanted: &str) -> Result<(), String> {
        if self.accept(wanted) {
            return Ok(());
        }
        Err(self.expected(&format!("'{wanted}'")))
    }

    fn expected(&self, wanted: &str) -> String {
        match self.tokens.first() {
            Some(token) => format!("expected {wanted}, but found '{}'", token.text()),
            None => format!("expected {wanted} at the end"),
        }
    }
}
