//! The `chaos` program.

use chaos_allocator as _;

fn main() -> std::process::ExitCode {
    chaos_cli::main(&[])
}
