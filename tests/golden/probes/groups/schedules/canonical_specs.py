"""The form in which the server stores a spec."""

from typing import Any

from probelib import Ctx, Observation

from groups.schedule_times import span
from groups.schedules import create, describe, schedule, specs


def canonical(name: str, **spec: Any) -> None:
    """Create, and the spec that a description shows afterwards."""

    def fn(c: Ctx) -> Observation:
        sid = c.id("sched")
        o = create(c, sid, schedule(c, spec=spec))
        if "ok" not in o:
            return {"create": o}
        return {"create": o, "spec": c.norm(describe(c, sid).schedule.spec)}

    specs.add(name, fn)


canonical("empty")
for _n, _cron in [
    ("five_fields", "15 8 * * *"),
    ("six_fields_year", "15 8 * * * 2024"),
    ("seven_fields_seconds", "30 15 8 * * * 2024"),
    ("four_fields", "15 8 * *"),
    ("eight_fields", "1 2 3 4 5 6 7 8"),
    ("words", "not a cron"),
    ("step", "*/15 * * * *"),
    ("range_step", "10-30/5 * * * *"),
    ("start_step", "3/20 * * * *"),
    ("list", "1,5,9 * * * *"),
    ("list_of_ranges", "1-3,7-9 8-10 * * *"),
    ("names", "0 12 * JAN-MAR MON,WED,FRI"),
    ("names_lower", "0 12 * jan mon"),
    ("names_long", "0 12 * January Monday"),
    ("sunday_7", "0 12 * * 7"),
    ("sunday_0", "0 12 * * 0"),
    ("friday_to_sunday", "0 12 * * 5-7"),
    ("question_mark", "0 12 ? * ?"),
    ("last_day", "0 0 L * *"),
    ("hash", "0 0 * * 1#2"),
    ("comment", "0 12 * * * # at noon"),
    ("only_comment", "# nothing"),
    ("at_hourly", "@hourly"),
    ("at_daily", "@daily"),
    ("at_midnight", "@midnight"),
    ("at_weekly", "@weekly"),
    ("at_monthly", "@monthly"),
    ("at_yearly", "@yearly"),
    ("at_annually", "@annually"),
    ("at_reboot", "@reboot"),
    ("at_every", "@every 90m"),
    ("at_every_phase", "@every 2h/30m"),
    ("at_every_bad", "@every x"),
    ("at_every_1ms", "@every 1ms"),
    ("at_every_days", "@every 2d"),
    ("tz", "CRON_TZ=America/New_York 0 12 * * *"),
    ("tz_short", "TZ=UTC 0 12 * * *"),
    ("tz_bad", "CRON_TZ=Nowhere/City 0 12 * * *"),
    ("minute_60", "60 * * * *"),
    ("hour_24", "0 24 * * *"),
    ("day_0", "0 0 0 * *"),
    ("day_32", "0 0 32 * *"),
    ("month_0", "0 0 1 0 *"),
    ("month_13", "0 0 1 13 *"),
    ("weekday_8", "0 0 * * 8"),
    ("backward", "30-10 * * * *"),
    ("step_0", "*/0 * * * *"),
    ("empty", ""),
    ("year_1999", "0 0 1 1 * 1999"),
    ("year_2101", "0 0 1 1 * 2101"),
    ("day_and_weekday", "0 0 13 * 5"),
    ("spaces", "  0   12 * *  * "),
]:
    canonical("cron_" + _n, cron_string=[_cron])
canonical("cron_two", cron_string=["0 1 * * *", "0 2 * * *"])
canonical("cron_tz_and_other_tz", cron_string=["CRON_TZ=UTC 0 1 * * *", "CRON_TZ=Europe/Paris 0 2 * * *"])
canonical("cron_tz_and_field", cron_string=["CRON_TZ=Europe/Paris 0 1 * * *"], timezone_name="UTC")

_cal: Any
for _n, _cal in [
    ("empty", {}),
    ("hour_5", {"hour": "5"}),
    (
        "all_stars",
        {"second": "*", "minute": "*", "hour": "*", "day_of_month": "*", "month": "*", "day_of_week": "*", "year": "*"},
    ),
    ("strings", {"hour": "8-10/2", "minute": "0,30", "day_of_week": "MON-FRI"}),
    ("month_name", {"month": "Feb", "day_of_month": "29"}),
    ("comment", {"hour": "5", "comment": "why"}),
    ("bad_word", {"hour": "noon"}),
    ("out_of_range", {"hour": "25"}),
    ("second", {"second": "10", "minute": "*", "hour": "*"}),
    ("year_range", {"year": "2024-2026"}),
    ("year_far", {"year": "2500"}),
    ("weekday_7", {"day_of_week": "7"}),
    ("blank", {"hour": " "}),
    ("step_only", {"minute": "*/20", "hour": "*"}),
]:
    canonical("calendar_" + _n, calendar=[_cal])

for _n, _cal in [
    ("empty", {}),
    ("hour_5", {"hour": [span(5)]}),
    ("range", {"hour": [span(5, 9)]}),
    ("range_step", {"hour": [span(5, 9, 2)]}),
    ("end_before_start", {"hour": [span(9, 5)]}),
    ("end_0_means_start", {"hour": [span(9, 0)]}),
    ("step_0", {"hour": [span(5, 9, 0)]}),
    ("step_negative", {"hour": [span(5, 9, -1)]}),
    ("start_negative", {"hour": [span(-1)]}),
    ("out_of_range", {"hour": [span(24)]}),
    ("end_out_of_range", {"minute": [span(50, 70)]}),
    ("day_0", {"day_of_month": [span(0)]}),
    ("month_0", {"month": [span(0)]}),
    ("weekday_7", {"day_of_week": [span(7)]}),
    ("year_1999", {"year": [span(1999)]}),
    ("year_2024", {"year": [span(2024)]}),
    ("two_ranges_overlap", {"minute": [span(0, 10), span(5, 15)], "hour": [span(3)]}),
    ("comment", {"hour": [span(5)], "comment": "why"}),
    ("comment_over_200", {"hour": [span(5)], "comment": "c" * 201}),
    (
        "all_fields",
        {
            "second": [span(1)],
            "minute": [span(2)],
            "hour": [span(3)],
            "day_of_month": [span(4)],
            "month": [span(5)],
            "day_of_week": [span(6)],
            "year": [span(2030, 2040, 5)],
        },
    ),
]:
    canonical("structured_" + _n, structured_calendar=[_cal])

for _n, _i in [
    ("1h", {"interval": "3600s"}),
    ("1h_phase", {"interval": "3600s", "phase": "600s"}),
    ("phase_equal", {"interval": "60s", "phase": "60s"}),
    ("phase_over", {"interval": "60s", "phase": "61s"}),
    ("phase_negative", {"interval": "60s", "phase": "-1s"}),
    ("zero", {"interval": "0s"}),
    ("missing", {}),
    ("negative", {"interval": "-5s"}),
    ("half_second", {"interval": "0.5s"}),
    ("1500ms", {"interval": "1.5s"}),
    ("1s", {"interval": "1s"}),
    ("phase_half_second", {"interval": "60s", "phase": "0.5s"}),
    ("a_year", {"interval": "31536000s"}),
]:
    canonical("interval_" + _n, interval=[_i])
canonical("interval_two", interval=[{"interval": "60s"}, {"interval": "90s"}])
canonical("exclude_calendar", interval=[{"interval": "3600s"}], exclude_calendar=[{"hour": "5"}])
canonical("exclude_structured", interval=[{"interval": "3600s"}], exclude_structured_calendar=[{"hour": [span(5)]}])
canonical("exclude_bad", interval=[{"interval": "3600s"}], exclude_structured_calendar=[{"hour": [span(25)]}])
canonical("jitter", interval=[{"interval": "3600s"}], jitter="60s")
canonical("jitter_negative", interval=[{"interval": "3600s"}], jitter="-1s")
canonical(
    "start_and_end",
    interval=[{"interval": "3600s"}],
    start_time="2024-01-01T00:00:00Z",
    end_time="2024-02-01T00:00:00Z",
)
canonical(
    "end_before_start",
    interval=[{"interval": "3600s"}],
    start_time="2024-02-01T00:00:00Z",
    end_time="2024-01-01T00:00:00Z",
)
canonical("time_zone", interval=[{"interval": "3600s"}], timezone_name="Asia/Kolkata")
canonical("time_zone_bad", interval=[{"interval": "3600s"}], timezone_name="Nowhere/City")
canonical("time_zone_local", interval=[{"interval": "3600s"}], timezone_name="Local")
canonical("time_zone_data", interval=[{"interval": "3600s"}], timezone_data=b"garbage")
canonical("time_zone_name_and_data", interval=[{"interval": "3600s"}], timezone_name="UTC", timezone_data=b"garbage")
canonical(
    "everything",
    interval=[{"interval": "3600s"}],
    calendar=[{"hour": "5"}],
    structured_calendar=[{"hour": [span(6)]}],
    cron_string=["0 7 * * *"],
    exclude_calendar=[{"month": "2"}],
    jitter="5s",
    timezone_name="Europe/Paris",
)
