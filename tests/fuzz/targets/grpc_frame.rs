#![no_main]

steadfast_fuzz::target!(GRPC_FRAME);
