//! A step of the suite: a command, the steps that it needs, and how it shares the machine.

use std::path::{Path, PathBuf};

/// How a step uses the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Ignores real time, so it takes the CPU time that others leave. One runs at a time.
    Computes,
    /// Computes with cargo, which locks the build directory. It has a place of its own, because a
    /// build often leaves a core idle.
    Builds,
    /// Mostly waits for clusters, clocks or the network. Two run at a time.
    Waits,
    /// Waits for several things at once, so it takes the places of two steps that wait.
    WaitsWidely,
    /// Builds and also depends on real time, so nothing runs beside it.
    Alone,
}

/// A command with a name.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub(super) name: String,
    pub(super) program: PathBuf,
    pub(super) args: Vec<String>,
    pub(super) kind: Kind,
    /// Earlier steps that must have passed.
    pub(super) needs: &'static [&'static str],
}

/// Creates a step from words that spaces separate.
pub(super) fn step(kind: Kind, name: &str, command: &str) -> Step {
    let mut words = command.split_whitespace();
    Step {
        name: name.to_owned(),
        program: words.next().unwrap_or_default().into(),
        args: words.map(String::from).collect(),
        kind,
        needs: &[],
    }
}

impl Step {
    pub(super) fn after(self, needs: &'static [&'static str]) -> Self {
        Self { needs, ..self }
    }

    /// Returns the step's name and its command.
    pub(super) fn describe(&self) -> String {
        let (program, args) = (self.program.display(), self.args.join(" "));
        format!("{:<40}{program} {args}", self.name)
    }

    pub(super) fn log(&self, logs: &Path) -> PathBuf {
        let name = self.name.replace([':', ','], "").replace(' ', "-");
        logs.join(format!("{name}.log"))
    }
}

/// Keeps the steps whose names begin with one of the texts, and the steps that these need. Without
/// texts, all steps stay.
pub(super) fn select(mut steps: Vec<Step>, names: &[String]) -> Result<Vec<Step>, String> {
    let is_unknown = |name: &&String| !steps.iter().any(|step| step.name.starts_with(*name));
    if let Some(name) = names.iter().find(is_unknown) {
        return Err(format!(
            "no step begins with `{name}`; --list shows the steps"
        ));
    }
    let mut needed = Vec::new();
    steps.reverse();
    steps.retain(|step| {
        let stays = names.is_empty()
            || names.iter().any(|name| step.name.starts_with(name))
            || needed.contains(&step.name.as_str());
        needed.extend(step.needs.iter().filter(|_| stays));
        stays
    });
    steps.reverse();
    Ok(steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_selected_step_brings_the_steps_that_it_needs() {
        let steps = vec![
            step(Kind::Waits, "install", "true"),
            step(Kind::Computes, "build", "true").after(&["install"]),
            step(Kind::Waits, "one", "true"),
            step(Kind::Waits, "two", "true").after(&["build"]),
        ];
        let selected = select(steps.clone(), &["tw".to_owned()]).expect("a known step");
        let names: Vec<&str> = selected.iter().map(|step| step.name.as_str()).collect();
        assert_eq!(names, ["install", "build", "two"]);
        assert!(select(steps, &["three".to_owned()]).is_err());
    }
}
