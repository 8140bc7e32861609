//! `chaos open`.

use crate::cli_support::{CALM, Ended, Home, names};
use std::fs;
use std::os::unix::fs::PermissionsExt;

#[test]
fn a_folder_without_a_page_is_an_error() {
    let home = Home::with(CALM);
    let ended = home.chaos(&["open"]).code(64);
    assert!(ended.err.contains("reports: no such folder or report"), "{ended}");
    home.chaos(&["open", "w.yaml"]).code(64);
    let ended = home.chaos(&["open", "."]).code(64);
    assert!(ended.err.contains(".: no campaign or run in it has a page"), "{ended}");
}

#[test]
fn the_newest_page_is_opened_and_its_path_printed() {
    let home = Home::with(CALM);
    home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-n", "3", "--keep"]).code(0);
    let page = home.campaign("reports").join("index.html").canonicalize().expect("a page");
    let opener = home.write("xdg-open", "#!/bin/sh\necho \"$1\" > opened\nexit $CODE\n");
    fs::set_permissions(&opener, fs::Permissions::from_mode(0o755)).expect("it is ours");
    let path = format!("{}:{}", home.path().display(), std::env::var("PATH").unwrap_or_default());
    let open_folder = |folder: &str, display: &str, code: &str| {
        let mut command = home.command(&["open", folder]);
        command.env_remove("WAYLAND_DISPLAY").env_remove("BROWSER");
        command.env("DISPLAY", display).env("PATH", &path).env("CODE", code);
        Ended::from(command.output().expect("the program starts"))
    };
    let open = |display: &str, code: &str| open_folder("reports", display, code);
    let printed = format!("{}\n", page.display());
    assert_eq!(open(":0", "0").code(0).out, printed);
    assert_eq!(home.read("opened"), printed);
    assert!(open(":0", "3").code(69).err.contains("exit status: 3"));
    fs::remove_file(home.path().join("opened")).expect("it is there");
    let ended = open("", "0").code(69);
    assert!(ended.out == printed && ended.err.contains("`chaos serve`"), "{ended}");
    assert!(!home.path().join("opened").exists(), "no opener was called");
    fs::remove_file(&page).expect("it is there");
    let run = home.path().join("reports").join(names(&home.path().join("reports")).remove(0));
    let ended = open_folder(&run.join("runs/1").display().to_string(), "", "0");
    assert!(ended.out.ends_with("runs/1/report.html\n"), "{ended}");
}
