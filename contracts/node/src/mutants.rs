//! Declares the bugs of a target.

/// Declares an enum `Mutant` of the bugs that can be switched on in a target. Each has a name and a line that
/// tells the mistake:
///
/// ```
/// chaos_node::mutants! {
///     ForgetVote "forget-vote" "a node forgets its vote when it is killed"
/// }
/// assert_eq!(Mutant::parse("forget-vote").unwrap(), Mutant::ForgetVote);
/// ```
#[macro_export]
macro_rules! mutants {
    ($($variant:ident $name:literal $about:literal)*) => {
        /// A bug that can be switched on.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Mutant {
            $(#[doc = $about] $variant,)*
        }

        impl Mutant {
            /// All mutants in the order of lists and tables.
            pub(crate) fn all() -> Vec<$crate::Mutant> {
                vec![$($crate::Mutant { name: $name, about: $about }),*]
            }

            /// The mutant with this name.
            pub(crate) fn parse(name: &str) -> Result<Mutant, $crate::ConfigError> {
                match name {
                    $($name => Ok(Mutant::$variant),)*
                    _ => Err($crate::ConfigError::UnknownMutant {
                        name: name.to_owned(),
                        known: vec![$($name),*],
                    }),
                }
            }
        }
    };
}
