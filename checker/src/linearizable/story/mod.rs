//! Explains why a case has no linearization.

pub(crate) mod blame;
pub(crate) mod dependents;
mod diagram;
mod elements;
pub(crate) mod explain;
mod ground;
pub(crate) mod minimise;
mod orders;
pub(crate) mod retell;
pub(crate) mod violation;
