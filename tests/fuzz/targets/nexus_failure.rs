#![no_main]

steadfast_fuzz::target!(NEXUS_FAILURE);
