//! Checks cron schedules by the engine's parser.

use crate::api::status::invalid;
use steadfast_engine::cron;
use tonic::Status;

/// Checks a schedule. An empty text means that there is none.
pub(super) fn cron_schedule(schedule: &str) -> Result<(), Status> {
    if schedule.is_empty() {
        return Ok(());
    }
    let checked = cron::check_length(schedule).and_then(|()| cron::validate(schedule));
    checked.map_err(|error| invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::cron_schedule;

    #[test]
    fn a_schedule_has_a_length_limit() {
        let padded = |bytes: usize| format!("{:0>bytes$}", "5 * * * *");
        assert!(cron_schedule(&padded(4_096)).is_ok());
        let refused = cron_schedule(&padded(4_097)).unwrap_err();
        assert!(refused.message().contains("4096 bytes"));
    }

    #[test]
    fn schedules_are_taken_or_refused_as_temporal_does() {
        for good in [
            "* * * * *",
            "0 0 * JAN MON",
            "@every 1h",
            "@every 0s",
            "@every 500ms",
            "@hourly",
            "@annually",
            "CRON_TZ=Europe/Berlin 0 0 * * *",
            "TZ=UTC 0 0 * * *",
            "*/15 * * * *",
            "1-5 * * * *",
            "1,2,3 * * * *",
            "0 0 ? * *",
            "  0 0 * * *  ",
            "0 0 30 2 1",
            "",
        ] {
            assert!(cron_schedule(good).is_ok(), "{good}");
        }
        for bad in [
            "not a cron",
            "* * * *",
            "* * * * * *",
            "60 * * * *",
            "0 24 * * *",
            "0 0 32 * *",
            "0 0 1 13 *",
            "0 0 * * 7",
            "0 0 * * 8",
            "@every abc",
            "@reboot",
            "@fortnightly",
            "*/0 * * * *",
            "5-1 * * * *",
            "0 0 L * *",
            "0 0 * * 1#2",
            " ",
            "@every 5x",
            "é",
            "0 0 99999999999 * *",
            "TZ=UTC",
            "TZ=Nowhere/City 0 0 * * *",
        ] {
            assert_eq!(
                cron_schedule(bad).unwrap_err().message(),
                "invalid CronSchedule.",
                "{bad}"
            );
        }
        let never = cron_schedule("0 0 30 2 *").unwrap_err();
        assert!(never.message().contains("no time can be found"));
    }
}
