//! Tests of simulated clusters, and of the programs that break real ones.

#![cfg(test)]

mod archive;
mod long_profile;
mod machine;
mod rules;
mod seam;
mod simulation;
