//! A file of Python, as its interpreter has described it.
//!
//! The lines are exact. Which of them lead to others only serves to rank them, so it follows from indentation and names.

use crate::unit::{Block, Source, Unit};
use std::collections::BTreeMap;

/// Reads the path, the functions and the source, which NUL separates. Each function is a line with its name and its line numbers.
#[must_use]
pub fn unit(description: &str) -> Option<Unit> {
    let mut parts = description.splitn(3, '\0');
    let (path, functions, text) = (parts.next()?, parts.next()?, parts.next()?);
    let (mut unit, mut blocks, mut entries) =
        (Unit::default(), BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for (function, row) in functions.lines().enumerate() {
        let (name, numbers) = row.split_once('\t')?;
        let entry = unit.blocks.len();
        unit.functions.push(name.to_owned());
        for number in numbers.split_whitespace() {
            // The line of a `def` or a lambda belongs to the outer function, which comes first.
            blocks.entry(number.parse::<u32>().ok()?).or_insert_with_key(|line| {
                unit.blocks.push(Block { function, line: Some((0, *line)), ..Block::default() });
                unit.blocks.len() - 1
            });
        }
        if entry < unit.blocks.len() {
            entries
                .entry(name.trim_end_matches(".__init__").rsplit('.').next()?)
                .or_default()
                .push(entry);
        }
    }
    // The lines that may lead to the next one, with their indentation.
    let mut open: Vec<(usize, usize)> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let code = line.trim_start();
        if code.is_empty() || code.starts_with('#') {
            continue;
        }
        let indentation = line.len() - code.len();
        while open.pop_if(|(depth, _)| *depth > indentation).is_some() {}
        let Some(&index) = blocks.get(&number) else { continue };
        if let Some(&(_, before)) = open.last()
            && unit.blocks[before].function == unit.blocks[index].function
        {
            unit.blocks[before].next.push(index);
        }
        open.push((indentation, index));
        if !["def ", "async def ", "class "].iter().any(|word| code.starts_with(word)) {
            for before in code.rsplit('(').skip(1) {
                let name = before
                    .rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_')
                    .next()?;
                unit.blocks[index]
                    .calls
                    .extend(entries.get(name).filter(|same| same.len() == 1).map(|same| same[0]));
            }
        }
    }
    unit.sources.push(Source { path: path.to_owned(), text: Some(text.to_owned()) });
    Some(unit)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn an_else_follows_its_condition_and_a_call_leads_to_its_function() {
        let text = "def f():\n  a\nif b:\n  c\nelse:\n  f()\n";
        let unit = super::unit(&format!("x.py\0<module>\t1 3 4 6\nf\t1 2\0{text}")).unwrap();
        assert_eq!((&unit.blocks[1].next, &unit.blocks[3].calls), (&vec![2, 3], &vec![4]));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn any_description_gives_a_consistent_unit(text in "x\0([fg.]{0,2}\t([0-9] ){0,5}\n){0,4}\0[ fgé(#\n]{0,60}") {
            prop_assert!(super::unit(&text).unwrap().is_consistent());
        }
    }
}
