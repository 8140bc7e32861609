//! Marks: rare paths in a target's code that runs should reach.
//!
//! A test that never takes a path says nothing about it. So a node marks such paths, and a campaign
//! shows which ones no run has reached. Marks change no run: they are neither actions nor observations.

/// A marked path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Its name, such as `vote-repeated`.
    pub name: &'static str,
    /// What happens there, in one line.
    pub about: &'static str,
}

/// Declares an enum `Mark` of the marks of a target. Each has a name and a line that tells what happens there:
///
/// ```
/// chaos_node::marks! {
///     VoteRepeated "vote-repeated" "a node repeats its vote to the same candidate"
/// }
/// # fn vote(ctx: &mut chaos_node::Context<'_>) {
/// ctx.reached(Mark::VoteRepeated);
/// # }
/// assert_eq!(Mark::all()[0].name, "vote-repeated");
/// ```
///
/// The compiler warns of a mark that no code reaches.
#[macro_export]
macro_rules! marks {
    ($($variant:ident $name:literal $about:literal)*) => {
        /// A rare path in the code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Mark {
            $(#[doc = $about] $variant,)*
        }

        impl Mark {
            /// All marks in the order of lists and tables.
            pub(crate) fn all() -> Vec<$crate::Mark> {
                vec![$($crate::Mark { name: $name, about: $about }),*]
            }
        }

        impl From<Mark> for $crate::Mark {
            fn from(mark: Mark) -> $crate::Mark {
                match mark {
                    $(Mark::$variant => $crate::Mark { name: $name, about: $about },)*
                }
            }
        }
    };
}
