//! Clocks can be made wrong on x86-64 only.

use chaos_node::Nanos;
use std::io;

/// The clocks of one machine. There are none here.
#[derive(Debug)]
pub enum Clocks {}

impl Clocks {
    /// # Errors
    /// Always.
    pub fn new() -> io::Result<Clocks> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// # Errors
    /// Never: there are no such clocks.
    pub fn skew(&mut self, _ppm: i32, _leap: Nanos, _processes: &[i32]) -> io::Result<usize> {
        match *self {}
    }

    /// # Errors
    /// Never: there are no such clocks.
    pub fn set_back(&mut self, _ppm: i32, _by: Nanos, _processes: &[i32]) -> io::Result<usize> {
        match *self {}
    }

    /// # Errors
    /// Never: there are no such clocks.
    pub fn correct(&mut self, _processes: &[i32]) -> io::Result<usize> {
        match *self {}
    }

    /// # Errors
    /// Never: there are no such clocks.
    pub fn tend(&self, _processes: &[i32]) -> io::Result<usize> {
        match *self {}
    }
}
