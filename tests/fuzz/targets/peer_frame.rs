#![no_main]

steadfast_fuzz::target!(PEER_FRAME);
