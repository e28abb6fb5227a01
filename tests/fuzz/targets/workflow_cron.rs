#![no_main]

steadfast_fuzz::target!(WORKFLOW_CRON);
