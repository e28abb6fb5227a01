//! Counts the instructions and allocations of common calls: runs `node/benches/costs` under callgrind.

use crate::program::{require, run_in};
use crate::{document, root, say, target_dir};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::process::{Command, Stdio};

/// The name of each run, and the function below which it counts. The node runs on the main thread of
/// the benchmark, and the client on another.
const SCOPES: [(&str, &str); 2] = [
    ("apply", "<steadfast*::shard::apply::Machine as *>::apply"),
    ("call", "main"),
];
/// Callgrind writes a file at the end of each phase, with a line for each instruction.
const OPTIONS: [&str; 7] = [
    "--quiet",
    "--tool=callgrind",
    "--dump-before=*end_phase*",
    "--dump-instr=yes",
    "--dump-line=no",
    "--compress-pos=no",
    "--compress-strings=no",
];
/// The functions of mimalloc through which Rust allocates.
const ALLOCATORS: [&str; 3] = [
    "mi_malloc_aligned",
    "mi_zalloc_aligned",
    "mi_realloc_aligned",
];

#[derive(Debug, Default, PartialEq, Eq)]
struct Cost {
    instructions: u64,
    allocations: u64,
}

/// A phase of the benchmark, and the cost of each of its calls.
type Phase = (String, Cost);

/// Builds the benchmark, counts, and writes the table.
pub(super) fn run() -> Result<(), String> {
    require("valgrind", "install Debian's package valgrind")?;
    let benchmark = build()?;
    let [applies, calls] = [count(&benchmark, SCOPES[0])?, count(&benchmark, SCOPES[1])?];
    let mut text = format!(
        "{}\nArchitecture: {}.\n\n| call | instructions of `apply` | allocations of `apply` \
         | instructions of the call | allocations of the call |\n|---|---|---|---|---|\n",
        document::describe(&target_dir().join("release/steadfast")),
        std::env::consts::ARCH,
    );
    for ((name, apply), (_, call)) in applies.iter().zip(&calls) {
        let cells = |cost: &Cost| format!("{} | {}", cost.instructions, cost.allocations);
        text += &format!("| {name} | {} | {} |\n", cells(apply), cells(call));
    }
    say(&text);
    document::replace(super::DOCUMENT, "bench --costs", &text)
}

/// Builds the benchmark, and returns its path.
fn build() -> Result<String, String> {
    say("building the benchmark with the profile `release`, which takes long ...");
    let output = Command::new("cargo")
        .args("build --release --locked -p steadfast --bin steadfast --bench costs".split(' '))
        .arg("--message-format=json-render-diagnostics")
        .current_dir(root())
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| format!("cargo: {error}"))?;
    let path = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let path = message["executable"].as_str()?;
        (message["target"]["name"] == "costs").then(|| path.to_owned())
    };
    let found = String::from_utf8_lossy(&output.stdout)
        .lines()
        .find_map(path);
    let found = found.filter(|_| output.status.success());
    found.ok_or_else(|| "the build failed".to_owned())
}

/// Runs the benchmark once. Callgrind's files stay in the build directory.
fn count(benchmark: &str, (scope, function): (&str, &str)) -> Result<Vec<Phase>, String> {
    say(&format!("counting below `{function}` ..."));
    let folder = target_dir().join("costs").join(scope);
    // The folder may not exist.
    fs::remove_dir_all(&folder).ok();
    let failed = |error| format!("{}: {error}", folder.display());
    fs::create_dir_all(&folder).map_err(failed)?;
    let toggle = format!("--toggle-collect={function}");
    let more = [&toggle, "--callgrind-out-file=phase", benchmark];
    let printed = run_in(&folder, "valgrind", &[&OPTIONS[..], &more].concat())?;
    let mut phases = Vec::new();
    for (number, line) in (1..).zip(printed.lines()) {
        // The lines of the phases that only prepare have no number of calls.
        let Some((Ok(calls @ 1..), name)) = line
            .split_once(' ')
            .map(|(calls, name)| (calls.parse::<u64>(), name))
        else {
            continue;
        };
        let dump = fs::read_to_string(folder.join(format!("phase.{number}")));
        let all = cost_of(&dump.map_err(failed)?);
        let cost = Cost {
            instructions: (all.instructions + calls / 2) / calls,
            allocations: (all.allocations + calls / 2) / calls,
        };
        phases.push((name.to_owned(), cost));
    }
    match phases.iter().any(|(_, cost)| cost.allocations > 0) {
        true => Ok(phases),
        false => Err(format!(
            "callgrind saw no call of {ALLOCATORS:?} below `{function}`; has a name changed?"
        )),
    }
}

/// Adds up a file of callgrind. Its numbers of calls include those outside of the counted function, so
/// this takes how often the first instruction of each allocator ran.
fn cost_of(dump: &str) -> Cost {
    let mut cost = Cost::default();
    let mut allocators: BTreeMap<&str, BTreeMap<u64, u64>> = BTreeMap::new();
    let (mut function, mut lines) = ("", dump.lines());
    while let Some(line) = lines.next() {
        if let Some(name) = line.strip_prefix("fn=") {
            // A suffix such as `'2` marks a recursion.
            function = name.split('\'').next().unwrap_or_default();
        } else if line.starts_with("calls=") {
            // The next line has the cost of the called function, which has its own lines too.
            lines.next();
        } else if let Some((address, times)) = instruction(line) {
            cost.instructions += times;
            if ALLOCATORS.contains(&function) {
                let instructions = allocators.entry(function).or_default();
                *instructions.entry(address).or_default() += times;
            }
        }
    }
    let firsts = allocators.values().filter_map(|all| all.values().next());
    cost.allocations = firsts.sum();
    cost
}

/// Reads the address of an instruction, and how often it ran.
fn instruction(line: &str) -> Option<(u64, u64)> {
    let (address, times) = line.strip_prefix("0x")?.split_once(' ')?;
    Some((u64::from_str_radix(address, 16).ok()?, times.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_instruction_and_each_allocation_counts_once() {
        let dump = "positions: instr\nevents: Ir\nsummary: 24\n\n\
                    fn=apply\n0x10 3\ncfn=mi_malloc_aligned\ncalls=900 0x100\n0x10 15\n0x14 3\n\n\
                    fn=mi_malloc_aligned\n0x104 12\n0x100 2\n\n\
                    fn=mi_free\n0x50 1\n\nfn=mi_malloc_aligned'2\n0x100 1\n\n\
                    fn=mi_realloc_aligned\n0x200 1\n0x204 1\n\ntotals: 24\n";
        let cost = cost_of(dump);
        assert_eq!([cost.instructions, cost.allocations], [24, 4]);
        assert_eq!(cost_of(""), Cost::default());
    }
}
