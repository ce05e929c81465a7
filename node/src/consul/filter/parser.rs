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

use super::error::{FilterError, SelectorError};
use super::expression::{Expression, FilterCondition};
use super::lexer::{Token, tokenize};
use super::schema::{Operator, SelectorType};

/// Maximum length of a filter.
const BYTES_MAX: usize = 4_096;

/// Maximum number of parentheses and `not` operators around a condition.
const DEPTH_MAX: usize = 16;

/// Maximum number of conditions. It bounds the work for each element of a response.
const CONDITIONS_MAX: usize = 32;

struct FilterParser<'a> {
    /// The tokens that have not been consumed yet.
    remaining_tokens: &'a [Token<'a>],
    element_type: SelectorType,
    condition_count: usize,
}

/// Parses a filter for elements of the given type.
pub(super) fn parse(text: &str, element: SelectorType) -> Result<Expression, FilterError> {
    if text.len() > BYTES_MAX {
        return Err(FilterError::TooLong { bytes_max: BYTES_MAX });
    }
    let tokens = tokenize(text)?;
    let mut parser = FilterParser { remaining_tokens: &tokens, element_type: element, condition_count: 0 };
    let expression = parser.parse_disjunction(0)?;
    if !parser.remaining_tokens.is_empty() {
        return Err(parser.expected_token_error("'and', 'or' or the end"));
    }
    Ok(expression)
}

impl FilterParser<'_> {
    fn parse_disjunction(&mut self, depth: usize) -> Result<Expression, FilterError> {
        let mut left = self.parse_conjunction(depth)?;
        while self.accept_token("or") {
            let right = self.parse_conjunction(depth)?;
            left = Expression::Or(Box::new(left), Box::new(right));
        }
        Ok(left)
    }

    fn parse_conjunction(&mut self, depth: usize) -> Result<Expression, FilterError> {
        let mut left = self.parse_operand(depth)?;
        while self.accept_token("and") {
            let right = self.parse_operand(depth)?;
            left = Expression::And(Box::new(left), Box::new(right));
        }
        Ok(left)
    }

    fn parse_operand(&mut self, depth: usize) -> Result<Expression, FilterError> {
        if depth > DEPTH_MAX {
            return Err(FilterError::TooDeep { depth_max: DEPTH_MAX });
        }
        if self.accept_token("not") {
            let inner = self.parse_operand(depth + 1)?;
            return Ok(Expression::Not(Box::new(inner)));
        }
        if self.accept_token("(") {
            let inner = self.parse_disjunction(depth + 1)?;
            self.require_token(")")?;
            return Ok(inner);
        }
        self.condition_count += 1;
        if self.condition_count > CONDITIONS_MAX {
            return Err(FilterError::TooManyConditions { conditions_max: CONDITIONS_MAX });
        }
        let condition = match self.remaining_tokens {
            [_, Token::Word("in"), ..] | [_, Token::Word("not"), Token::Word("in"), ..] => {
                self.parse_in_condition()?
            }
            _ => self.parse_comparison()?,
        };
        Ok(Expression::Condition(condition))
    }

    /// Parses a condition that starts with its value.
    fn parse_in_condition(&mut self) -> Result<FilterCondition, FilterError> {
        let value = self.parse_value()?;
        let is_negated = self.accept_token("not");
        self.require_token("in")?;
        let selector = self.parse_selector()?;
        self.element_type.build_condition(&selector, Operator::Contains(value), is_negated)
    }

    /// Parses a condition that starts with its selector.
    fn parse_comparison(&mut self) -> Result<FilterCondition, FilterError> {
        let selector = self.parse_selector()?;
        if self.accept_token("is") {
            let is_negated = self.accept_token("not");
            self.require_token("empty")?;
            return self.element_type.build_condition(&selector, Operator::IsEmpty, is_negated);
        }
        let is_unequal = self.accept_token("!=");
        if is_unequal || self.accept_token("==") {
            let value = self.parse_value()?;
            return self.element_type.build_condition(&selector, Operator::Equals(value), is_unequal);
        }
        let is_negated = self.accept_token("not");
        if self.accept_token("matches") {
            return Err(FilterError::RegularExpression);
        }
        if !self.accept_token("contains") {
            return Err(self.expected_token_error("'==', '!=', 'in', 'contains' or 'is empty'"));
        }
        let value = self.parse_value()?;
        self.element_type.build_condition(&selector, Operator::Contains(value), is_negated)
    }

    fn parse_selector(&mut self) -> Result<Vec<String>, FilterError> {
        let [Token::Word(first), rest @ ..] = self.remaining_tokens else {
            return Err(self.expected_token_error("a selector"));
        };
        self.remaining_tokens = rest;
        let mut names: Vec<String> = first.split('.').map(str::to_owned).collect();
        loop {
            match self.remaining_tokens {
                [Token::Symbol("["), Token::Quoted(name), Token::Symbol("]"), rest @ ..] => {
                    names.push(name.clone());
                    self.remaining_tokens = rest;
                }
                [Token::Word(word), rest @ ..] if word.starts_with('.') => {
                    names.extend(word.split('.').skip(1).map(str::to_owned));
                    self.remaining_tokens = rest;
                }
                _ => break,
            }
        }
        if names.iter().any(String::is_empty) {
            return Err(FilterError::Selector { selector: names.join("."), cause: SelectorError::EmptyName });
        }
        Ok(names)
    }

    fn parse_value(&mut self) -> Result<String, FilterError> {
        let [token @ (Token::Word(_) | Token::Quoted(_)), rest @ ..] = self.remaining_tokens else {
            return Err(self.expected_token_error("a value"));
        };
        self.remaining_tokens = rest;
        Ok(token.text().to_owned())
    }

    /// Consumes the next token and returns `true` if it is the given keyword or symbol.
    fn accept_token(&mut self, wanted: &str) -> bool {
        match self.remaining_tokens {
            [Token::Word(text) | Token::Symbol(text), rest @ ..] if *text == wanted => {
                self.remaining_tokens = rest;
                true
            }
            _ => false,
        }
    }

    fn require_token(&mut self, wanted: &str) -> Result<(), FilterError> {
        if self.accept_token(wanted) {
            return Ok(());
        }
        Err(self.expected_token_error(&format!("'{wanted}'")))
    }

    fn expected_token_error(&self, wanted: &str) -> FilterError {
        let wanted = wanted.to_owned();
        match self.remaining_tokens.first() {
            Some(token) => FilterError::UnexpectedToken { wanted, found: token.text().to_owned() },
            None => FilterError::UnexpectedEnd { wanted },
        }
    }
}
