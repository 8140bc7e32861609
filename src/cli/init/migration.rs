//! Finds the command that creates a project's tables, if its containers do not run that by themselves.

use super::containers::{build, directory, servers};
use super::read;
use crate::platform::compose::{Project, Service};
use chaos::plan::setup::{DetailedStep, SetupStep};
use std::path::{Path, PathBuf};

/// The file that shows a tool, and its command. None of them downloads anything.
const TOOLS: [(&str, &str); 6] = [
    ("alembic.ini", "alembic upgrade head"),
    ("migrations/alembic.ini", "flask db upgrade"),
    ("manage.py", "python manage.py migrate --noinput"),
    ("prisma/migrations", "node_modules/.bin/prisma migrate deploy"),
    ("bin/rails", "bin/rails db:prepare"),
    ("artisan", "php artisan migrate --force"),
];
/// What shows that a command or a script migrates.
const SIGNS: [&str; 4] = ["migrate", "upgrade head", "db upgrade", "db:prepare"];

/// A step of `setup`.
pub(super) fn propose(folder: &Path, project: &Project) -> Option<SetupStep> {
    let directory = directory(folder, project);
    // Where the files of its image come from.
    let sources = |service: &Service| {
        let build = build(project, service).into_iter();
        let both = build.flat_map(|it| [it.dockerfile.with_file_name(""), it.context.clone()]);
        Vec::from_iter(both.map(|it| directory.join(it)))
    };
    let migrates = |service: &Service| {
        let dockerfile = build(project, service).and_then(|it| {
            it.inline.clone().or_else(|| read(&directory.join(&it.dockerfile)).ok())
        });
        migrates(&start(service, &dockerfile.unwrap_or_default()), &sources(service))
    };
    if project.services.iter().any(migrates) {
        return None;
    }
    servers(project).find_map(|service| {
        let sources = sources(service);
        let (_, run) =
            TOOLS.iter().find(|(file, _)| sources.iter().any(|it| it.join(file).exists()))?;
        Some(SetupStep::Detailed(DetailedStep {
            node: Some(service.name.clone()),
            run: Some((*run).to_owned()),
            ..DetailedStep::default()
        }))
    })
}

/// The text of the commands with which a service may start.
fn start(service: &Service, dockerfile: &str) -> String {
    let dockerfile = dockerfile.replace("\\\n", " ");
    let inherited = |instruction: &str| {
        let last = dockerfile.lines().rfind(|line| line.trim_start().starts_with(instruction));
        Vec::from_iter(last.map(str::to_owned))
    };
    service.argv(&inherited("ENTRYPOINT"), &inherited("CMD")).join(" ")
}

/// Whether a command migrates, or a file that it names. Its path in the image ends as that in a source does.
fn migrates(command: &str, sources: &[PathBuf]) -> bool {
    let paths = command.split(|c: char| c.is_whitespace() || "\"',;[]".contains(c));
    let ends = paths.flat_map(|path| {
        [path].into_iter().chain(path.match_indices('/').map(move |(at, _)| &path[at + 1..]))
    });
    let files = ends
        .filter(|end| !end.starts_with('/'))
        .flat_map(|end| sources.iter().map(move |source| source.join(end)));
    let mut texts = files.filter(|it| it.is_file()).filter_map(|file| read(&file).ok());
    let has_sign = |text: &str| SIGNS.iter().any(|sign| text.contains(sign));
    has_sign(command) || texts.any(|text| has_sign(&text))
}
