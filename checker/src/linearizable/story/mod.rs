//! Explains why a case has no linearization.

pub(crate) mod blame;
mod diagram;
mod elements;
pub(crate) mod explain;
mod minimise;
mod orders;
pub(crate) mod retell;
pub(crate) mod violation;
