#![no_main]

steadfast_fuzz::target!(LOG_FILE);
