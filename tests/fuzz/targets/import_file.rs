#![no_main]

steadfast_fuzz::target!(IMPORT_FILE);
