#![no_main]

steadfast_fuzz::target!(FOREIGN_TOKEN);
