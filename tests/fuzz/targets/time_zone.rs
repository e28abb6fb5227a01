#![no_main]

steadfast_fuzz::target!(TIME_ZONE);
