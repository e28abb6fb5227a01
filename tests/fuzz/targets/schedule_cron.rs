#![no_main]

steadfast_fuzz::target!(SCHEDULE_CRON);
