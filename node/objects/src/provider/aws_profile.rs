//! Reads a profile from `~/.aws/config` and `~/.aws/credentials`, which the library does not.

use crate::Options;
use std::collections::BTreeMap;
use std::io::ErrorKind;

/// The settings of the selected profile.
#[derive(Default)]
pub(super) struct Profile {
    settings: BTreeMap<String, String>,
    /// Why the profile may be incomplete. That matters only if the credentials must come from it.
    problem: Option<String>,
}

impl Profile {
    pub(super) fn read(options: &Options) -> Self {
        let selected = options.get("AWS_PROFILE");
        let name = selected.unwrap_or("default");
        let (mut profile, mut is_found) = (Self::default(), false);
        for (variable, usual) in [
            ("AWS_CONFIG_FILE", ".aws/config"),
            ("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials"),
        ] {
            let Some(path) = options.file(variable, usual) else {
                continue;
            };
            match std::fs::read(&path) {
                Ok(text) if text.contains(&0) => {
                    let path = path.display();
                    profile.problem = Some(format!("{path} is no text in UTF-8; save it so"));
                }
                Ok(text) => is_found |= profile.add(&String::from_utf8_lossy(&text), name),
                Err(error) if options.get(variable).is_some() => {
                    profile.problem = Some(format!("the file of {variable}: {error}"));
                }
                // A service often may not enter the home folder.
                Err(error) if error.kind() == ErrorKind::NotFound || !path.exists() => {}
                Err(error) => profile.problem = Some(format!("{}: {error}", path.display())),
            }
        }
        if is_found && profile.get("aws_access_key_id").is_some() {
            profile.problem = None;
        } else if selected.is_some() && !is_found {
            profile.problem.get_or_insert(format!(
                "AWS_PROFILE names {name}, which is in neither ~/.aws/credentials nor ~/.aws/config"
            ));
        }
        profile
    }

    /// Takes the settings of one section of a file. Returns whether the file has that section.
    fn add(&mut self, text: &str, name: &str) -> bool {
        let (mut is_inside, mut is_found) = (false, false);
        // The indentation of a key without a value. Deeper lines belong to that key.
        let mut parent: Option<usize> = None;
        for whole in text.trim_start_matches('\u{feff}').lines() {
            let line = without_comment(whole).trim();
            let depth = whole.len() - whole.trim_start().len();
            if let Some(section) = line.strip_prefix('[') {
                let section = section.trim_end_matches(']').trim();
                let section = section.strip_prefix("profile ").unwrap_or(section);
                is_inside = section.trim().trim_matches('"') == name;
                (is_found, parent) = (is_found || is_inside, None);
            } else if let Some((key, value)) = line.split_once(['=', ':'])
                && is_inside
                && parent.is_none_or(|parent| depth <= parent)
            {
                let (key, value) = (key.trim().to_ascii_lowercase(), value.trim());
                parent = value.is_empty().then_some(depth);
                if !value.is_empty() {
                    self.settings.insert(key, value.to_owned());
                }
            }
        }
        is_found
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(String::as_str)
    }

    pub(super) fn check_exists(&self) -> Result<(), String> {
        self.problem.clone().map_or(Ok(()), Err)
    }
}

/// A comment begins a line or follows a space, so a secret may contain its signs.
fn without_comment(line: &str) -> &str {
    let mut signs = line.match_indices(['#', ';']);
    let begins = |at: usize| at == 0 || line[..at].ends_with(char::is_whitespace);
    let comment = signs.find(|(at, _)| begins(*at));
    comment.map_or(line, |(at, _)| &line[..at])
}
