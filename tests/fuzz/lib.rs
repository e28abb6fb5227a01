//! Connects the parsers' test bodies to libFuzzer.

#[path = "../../node/tests/parsers/targets.rs"]
pub mod targets;

use std::path::Path;

/// Defines the fuzz target for a constant of [`targets`].
#[macro_export]
macro_rules! target {
    ($name:ident) => {
        libfuzzer_sys::fuzz_target!(
            init: $crate::write_samples(&$crate::targets::$name),
            |input: &[u8]| {
                ($crate::targets::$name.read)(input);
            }
        );
    };
}

/// Adds a target's valid inputs to the corpus that `cargo fuzz run` uses.
pub fn write_samples(target: &targets::Target) {
    let corpora = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    let corpus = corpora.join(target.name);
    std::fs::create_dir_all(&corpus).expect("the corpus is writable");
    for (number, sample) in (target.samples)().iter().enumerate() {
        let file = corpus.join(format!("sample-{number}"));
        std::fs::write(file, sample).expect("the corpus is writable");
    }
}
