//! Tests the state on disk: consistency, crashes, damage, installs and the cost of reads and writes.

mod fixture;

mod backup;
mod budget;
mod crash;
mod damage;
mod gaps;
mod index;
mod install;
mod merges;
mod model;
mod newer;
mod reads;
mod recorded;
mod remains;
mod room;
mod views;
