//! The `chaos` program.

#[global_allocator]
static ALLOCATOR: chaos_cli::Allocator = chaos_cli::Allocator;

fn main() -> std::process::ExitCode {
    chaos_cli::main(&[])
}
