//! Parses the repetitions `~SEQ(var, [start,] [step,] end)`, `~LST(var, a, b)` and `~LST({v1,v2}, {a,b}, {c,d})`.

use crate::text::integer::decimal_or_hex;

/// The loop variables and values of a `~SEQ` or `~LST` repetition.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Repeat<'l> {
    /// The names of the loop variables.
    pub(crate) names: Vec<&'l str>,
    values: Values<'l>,
}

#[derive(Debug, PartialEq, Eq)]
enum Values<'l> {
    Sequence { start: i64, step: i64, end: i64, hex: bool },
    List(Vec<Vec<&'l str>>),
}

/// The reason why a `~SEQ(...)` or `~LST(...)` prefix is invalid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RepeatError {
    #[error("a ')' is missing after the repetition's values")]
    Unclosed,
    #[error("the repetition has no variable")]
    NoVariable,
    #[error("'{0}' is not a whole number")]
    NotInteger(String),
    #[error("a sequence takes a variable and one to three numbers")]
    ArgumentCount,
    #[error("a sequence from {start} to {end} in steps of {step} never ends")]
    Endless { start: i64, step: i64, end: i64 },
    #[error("{values} values for {variables} variables")]
    ValueCount { values: usize, variables: usize },
}

/// Splits a line that starts with a repetition into its head, such as `~SEQ(...)`, and the rest.
pub(crate) fn split(line: &str) -> Option<(&str, &str)> {
    let body = line.trim_start();
    if !["~SEQ(", "~SEQx(", "~LST("].iter().any(|k| body.starts_with(k)) {
        return None;
    }
    // Without a ')', the whole line is the head, and `parse` reports the error.
    let end = line.find(')').map_or(line.len(), |n| n + 1);
    Some(line.split_at(end))
}

/// Parses a `~SEQ(...)` or `~LST(...)` prefix in which `$NAME` references are already expanded.
pub(crate) fn parse(head: &str) -> Result<Repeat<'_>, RepeatError> {
    let body = head.trim_start();
    let (kind, inner) = body.split_once('(').unwrap_or((body, ""));
    let Some(values) = inner.strip_suffix(')') else {
        return Err(RepeatError::Unclosed);
    };
    if kind == "~LST" { parse_list(values) } else { parse_sequence(values, kind == "~SEQx") }
}

fn parse_sequence(values: &str, hex: bool) -> Result<Repeat<'_>, RepeatError> {
    let mut parts = values.split(',').map(str::trim);
    let name = parts.next().filter(|n| !n.is_empty()).ok_or(RepeatError::NoVariable)?;
    let numbers: Vec<i64> = parts
        .map(|p| number(p).ok_or_else(|| RepeatError::NotInteger(p.to_owned())))
        .collect::<Result<_, _>>()?;
    let (start, step, end) = match numbers[..] {
        [end] if end < 0 => (-1, -1, end),
        [end] => (1, 1, end),
        [start, end] => (start, if end < start { -1 } else { 1 }, end),
        [start, step, end] => (start, step, end),
        _ => return Err(RepeatError::ArgumentCount),
    };
    if step == 0 || (end < start) != (step < 0) && end != start {
        return Err(RepeatError::Endless { start, step, end });
    }
    Ok(Repeat { names: vec![name], values: Values::Sequence { start, step, end, hex } })
}

fn number(text: &str) -> Option<i64> {
    decimal_or_hex::<i64>(text).filter(|n| n.unsigned_abs() <= u64::from(u32::MAX))
}

fn parse_list(values: &str) -> Result<Repeat<'_>, RepeatError> {
    let mut groups = groups(values).into_iter();
    let names = groups.next().filter(|n| n.iter().all(|n| !n.is_empty())).ok_or(RepeatError::NoVariable)?;
    let rounds: Vec<Vec<&str>> = groups.collect();
    match rounds.iter().find(|r| r.len() != names.len()) {
        Some(r) => Err(RepeatError::ValueCount { values: r.len(), variables: names.len() }),
        None => Ok(Repeat { names, values: Values::List(rounds) }),
    }
}

/// Splits `a, {b, c}, d` at the outer commas.
fn groups(text: &str) -> Vec<Vec<&str>> {
    let mut out = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let (group, after) = match rest.strip_prefix('{') {
            Some(inner) => inner.split_once('}').unwrap_or((inner, "")),
            None => rest.split_once(',').map_or((rest, ""), |(a, _)| (a, &rest[a.len()..])),
        };
        out.push(group.split(',').map(str::trim).collect());
        rest = after.trim_start().strip_prefix(',').unwrap_or(after).trim();
    }
    out
}

impl Repeat<'_> {
    /// Returns the number of iterations.
    pub(crate) fn count(&self) -> usize {
        match &self.values {
            Values::List(rounds) => rounds.len(),
            Values::Sequence { start, step, end, .. } => {
                usize::try_from(start.abs_diff(*end) / step.unsigned_abs() + 1).unwrap_or(usize::MAX)
            }
        }
    }

    /// Returns the values of the variables for each iteration.
    pub(crate) fn rounds(&self) -> Box<dyn Iterator<Item = Vec<String>> + '_> {
        match &self.values {
            Values::List(rounds) => {
                Box::new(rounds.iter().map(|r| r.iter().map(|v| (*v).to_owned()).collect()))
            }
            Values::Sequence { start, step, hex, .. } => Box::new((0..self.count() as i64).map(move |i| {
                let n = start + i * step;
                vec![if *hex { format!("{n:x}") } else { n.to_string() }]
            })),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_start_a_sequence_begins_at_one_or_minus_one() {
        for (text, wanted) in [("~SEQ(N, 2)", (1, 1, 2)), ("~SEQ(N, -2)", (-1, -1, -2))] {
            let Values::Sequence { start, step, end, .. } = parse(text).unwrap().values else {
                panic!("{text}")
            };
            assert_eq!((start, step, end), wanted, "{text}");
        }
    }
}
