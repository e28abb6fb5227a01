#![no_main]

steadfast_fuzz::target!(STATE_FILE);
