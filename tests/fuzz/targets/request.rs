#![no_main]

steadfast_fuzz::target!(REQUEST);
