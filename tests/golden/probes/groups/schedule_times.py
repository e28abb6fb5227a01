"""ListScheduleMatchingTimes: when a spec acts, over fixed ranges."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, Proto

group = Group("schedule_times", parallel=6)


def span(a: int, b: int | None = None, s: int | None = None) -> Json:
    return {k: v for k, v in (("start", a), ("end", b), ("step", s)) if v is not None}


def shown(t: Proto) -> Any:
    """Like 2024-01-01 00:00:00 (UTC)."""
    return t.ToJsonString().replace("T", " ").replace("Z", "")


def full(**kw: Any) -> Any:
    """A structured calendar needs every field: what is left out matches nothing."""
    f = {
        "second": [span(0)],
        "minute": [span(0)],
        "hour": [span(0)],
        "day_of_month": [span(1, 31)],
        "month": [span(1, 12)],
        "day_of_week": [span(0, 6)],
    }
    f.update(kw)
    return f


ANY_MINUTE: Json = {"second": [span(0, 59)], "minute": [span(0, 59)]}


def iso(t: str) -> str:
    return t if "T" in t else t + "T00:00:00Z"


def times(name: str, start: str, end: str, **spec: Any) -> None:
    """At most 24 of the times are recorded, with their number."""

    def fn(c: Ctx) -> Observation:
        sid = c.id("sched")
        c.call(
            "CreateSchedule",
            schedule_id=sid,
            request_id=c.id("request"),
            schedule={
                "spec": spec,
                "state": {"paused": True},
                "action": {
                    "start_workflow": {"workflow_id": "w", "workflow_type": {"name": "t"}, "task_queue": {"name": "q"}}
                },
            },
        )
        return c.obs(
            "ListScheduleMatchingTimes",
            schedule_id=sid,
            start_time=iso(start),
            end_time=iso(end),
            pick=lambda r: {"count": len(r.start_time), "times": [shown(t) for t in r.start_time[:24]]},
        )

    group.add(name, fn)


def cron(name: str, line: str, start: str, end: str, **kw: Any) -> None:
    times("cron_" + name, start, end, cron_string=[line], **kw)


# ---- the edges of the range

H = [{"interval": "3600s"}]
times("range_both_ends_hit", "2024-01-01", "2024-01-01T03:00:00Z", interval=H)
times("range_just_inside", "2024-01-01T00:00:01Z", "2024-01-01T02:59:59Z", interval=H)
times("range_empty", "2024-01-01T00:10:00Z", "2024-01-01T00:20:00Z", interval=H)
times("range_backward", "2024-01-02", "2024-01-01", interval=H)
times("range_one_instant", "2024-01-01", "2024-01-01", interval=H)
times("range_fractions", "2024-01-01T00:00:00.5Z", "2024-01-01T02:00:00.5Z", interval=H)
times("range_over_1000_results", "2024-01-01", "2024-01-02", interval=[{"interval": "60s"}])
times("spec_empty", "2024-01-01", "2024-02-01")
times("before_1970", "1969-12-31", "1969-12-31T03:00:00Z", interval=H)

# ---- intervals

times("interval_90m", "2024-01-01", "2024-01-01T12:00:00Z", interval=[{"interval": "5400s"}])
times("interval_7h", "2024-01-01", "2024-01-03", interval=[{"interval": "25200s"}])
times("interval_phase", "2024-01-01", "2024-01-01T04:00:00Z", interval=[{"interval": "3600s", "phase": "930s"}])
times("interval_two", "2024-01-01", "2024-01-01T02:00:00Z", interval=[{"interval": "1800s"}, {"interval": "2400s"}])
times("interval_week", "2024-01-01", "2024-02-15", interval=[{"interval": "604800s"}])
times("interval_week_phase_monday", "2024-01-01", "2024-02-15", interval=[{"interval": "604800s", "phase": "345600s"}])
times(
    "interval_ignores_time_zone",
    "2024-01-01",
    "2024-01-03",
    interval=[{"interval": "86400s"}],
    timezone_name="Asia/Tokyo",
)
times("interval_1500ms", "2024-01-01", "2024-01-01T00:00:10Z", interval=[{"interval": "1.5s"}])
times("interval_365_days", "2020-01-01", "2026-01-01", interval=[{"interval": "31536000s"}])

# ---- start and end of the spec

times("start_time", "2024-01-01", "2024-01-01T06:00:00Z", interval=H, start_time="2024-01-01T03:00:00Z")
times("end_time", "2024-01-01", "2024-01-01T06:00:00Z", interval=H, end_time="2024-01-01T03:00:00Z")
times(
    "start_and_end_time",
    "2024-01-01",
    "2024-01-02",
    interval=H,
    start_time="2024-01-01T03:30:00Z",
    end_time="2024-01-01T06:30:00Z",
)
times(
    "start_time_does_not_shift_interval",
    "2024-01-01",
    "2024-01-01T06:00:00Z",
    interval=[{"interval": "7200s"}],
    start_time="2024-01-01T01:00:00Z",
)
times("range_before_start_time", "2023-01-01", "2023-01-02", interval=H, start_time="2024-01-01T00:00:00Z")

# ---- cron

cron("five_minutes", "*/5 * * * *", "2024-01-01", "2024-01-01T00:30:00Z")
cron("weekdays_at_9", "0 9 * * 1-5", "2024-01-01", "2024-01-10")
cron("sunday_as_7", "0 9 * * 7", "2024-01-01", "2024-02-01")
cron("sunday_as_0", "0 9 * * 0", "2024-01-01", "2024-02-01")
cron("friday_to_sunday", "0 9 * * 5-7", "2024-01-01", "2024-01-15")
cron("day_and_weekday_must_both_match", "0 0 13 * 5", "2024-01-01", "2026-12-31")
cron("leap_day", "0 12 29 2 *", "2023-01-01", "2033-01-01")
cron("day_31", "0 0 31 * *", "2024-01-01", "2025-01-01")
cron("never", "0 0 30 2 *", "2024-01-01", "2030-01-01")
cron("last_minute_of_year", "59 23 31 12 *", "2023-01-01", "2026-06-01")
cron("names", "0 6 * MAR,SEP TUE", "2024-01-01", "2024-12-31")
cron("range_step", "10-40/15 4 * * *", "2024-01-01", "2024-01-03")
cron("start_step", "7/20 0 * * *", "2024-01-01", "2024-01-02")
cron("year", "0 0 1 1 * 2025-2027", "2024-01-01", "2030-01-01")
cron("seconds", "15,45 0 0 * * * *", "2024-01-01", "2024-01-03")
cron("comment", "0 12 * * * # noon", "2024-01-01", "2024-01-04")
cron("hourly", "@hourly", "2024-01-01", "2024-01-01T05:00:00Z")
cron("daily", "@daily", "2024-01-01", "2024-01-05")
cron("weekly", "@weekly", "2024-01-01", "2024-02-01")
cron("monthly", "@monthly", "2024-01-01", "2024-06-15")
cron("yearly", "@yearly", "2024-01-01", "2029-01-01")
cron("every_phase", "@every 6h/1h", "2024-01-01", "2024-01-02")
times("cron_two_lines", "2024-01-01", "2024-01-03", cron_string=["0 1 * * *", "30 1 * * *"])
times("cron_two_lines_same_time_is_one", "2024-01-01", "2024-01-03", cron_string=["0 1 * * *", "0 1 * * MON"])

# ---- time zones and the change of clocks

cron("new_york_spring_forward_skipped_hour", "30 2 * * *", "2024-03-08", "2024-03-13", timezone_name="America/New_York")
cron("new_york_fall_back_repeated_hour", "30 1 * * *", "2024-11-01", "2024-11-06", timezone_name="America/New_York")
cron(
    "new_york_hourly_over_spring",
    "0 * * * *",
    "2024-03-10T04:00:00Z",
    "2024-03-10T10:00:00Z",
    timezone_name="America/New_York",
)
cron(
    "new_york_hourly_over_fall",
    "0 * * * *",
    "2024-11-03T03:00:00Z",
    "2024-11-03T09:00:00Z",
    timezone_name="America/New_York",
)
cron("berlin_noon_over_spring", "0 12 * * *", "2024-03-29", "2024-04-02", timezone_name="Europe/Berlin")
cron("berlin_half_past_two_spring", "30 2 * * *", "2024-03-30", "2024-04-02", timezone_name="Europe/Berlin")
cron("berlin_half_past_two_fall", "30 2 * * *", "2024-10-25", "2024-10-29", timezone_name="Europe/Berlin")
cron("berlin_midnight_new_year", "0 0 1 1 *", "2023-12-30", "2025-01-02", timezone_name="Europe/Berlin")
cron("kolkata_half_hour", "0 0 * * *", "2024-01-01", "2024-01-04", timezone_name="Asia/Kolkata")
cron("lord_howe_half_hour_change", "45 1 * * *", "2024-04-05", "2024-04-09", timezone_name="Australia/Lord_Howe")
cron("line_names_zone", "CRON_TZ=Asia/Tokyo 0 9 * * *", "2024-01-01", "2024-01-04")
cron("weekday_is_of_the_zone", "0 23 * * SUN", "2024-01-01", "2024-01-20", timezone_name="America/Los_Angeles")
cron("sao_paulo_no_midnight", "0 0 * * *", "2018-11-02", "2018-11-07", timezone_name="America/Sao_Paulo")

# ---- calendars

times(
    "calendar_string", "2024-01-01", "2024-01-08", calendar=[{"hour": "8,20", "minute": "15", "day_of_week": "MON,THU"}]
)
times("calendar_default_is_midnight", "2024-01-01", "2024-01-04", calendar=[{}])
times(
    "calendar_leap_day", "2023-01-01", "2030-01-01", calendar=[{"month": "February", "day_of_month": "29", "hour": "6"}]
)
times("structured_hours", "2024-01-01", "2024-01-03", structured_calendar=[full(hour=[span(6, 18, 4)])])
times(
    "structured_seconds",
    "2024-01-01",
    "2024-01-01T00:01:00Z",
    structured_calendar=[full(second=[span(0, 59, 25)], minute=[span(0, 59)], hour=[span(0, 23)])],
)
times(
    "structured_year",
    "2020-01-01",
    "2032-01-01",
    structured_calendar=[full(year=[span(2022, 2030, 3)], month=[span(7)], day_of_month=[span(4)], hour=[span(12)])],
)
times(
    "structured_two",
    "2024-01-01",
    "2024-01-03",
    structured_calendar=[full(hour=[span(3)]), full(hour=[span(15)], minute=[span(30)])],
)
times(
    "structured_first_monday",
    "2024-01-01",
    "2024-06-30",
    structured_calendar=[full(day_of_month=[span(1, 7)], day_of_week=[span(1)], hour=[span(9)])],
)
times(
    "structured_in_zone",
    "2024-03-09",
    "2024-03-12",
    structured_calendar=[full(hour=[span(0, 23, 6)])],
    timezone_name="America/New_York",
)
times("structured_only_hour", "2024-01-01", "2024-01-03", structured_calendar=[{"hour": [span(6)]}])
times(
    "structured_time_but_no_days",
    "2024-01-01",
    "2024-01-03",
    structured_calendar=[{"second": [span(0)], "minute": [span(0)], "hour": [span(6)]}],
)
times(
    "structured_days_but_no_time",
    "2024-01-01",
    "2024-01-03",
    structured_calendar=[{"day_of_month": [span(1, 31)], "month": [span(1, 12)], "day_of_week": [span(0, 6)]}],
)
times("structured_step_beyond_end", "2024-01-01", "2024-01-02", structured_calendar=[full(hour=[span(3, 20, 30)])])

# ---- exclusions and mixtures

times(
    "exclude_weekend",
    "2024-01-04",
    "2024-01-10",
    structured_calendar=[full(hour=[span(9)])],
    exclude_structured_calendar=[full(hour=[span(0, 23)], day_of_week=[span(6), span(0)], **ANY_MINUTE)],
)
times(
    "exclude_from_interval",
    "2024-01-01",
    "2024-01-01T08:00:00Z",
    interval=H,
    exclude_structured_calendar=[full(hour=[span(2, 4)])],
)
times(
    "exclude_incomplete_excludes_nothing",
    "2024-01-01",
    "2024-01-01T08:00:00Z",
    interval=H,
    exclude_structured_calendar=[{"hour": [span(2, 4)]}],
)
times("exclude_string_form", "2024-01-01", "2024-01-01T08:00:00Z", interval=H, exclude_calendar=[{"hour": "2-4"}])
times("exclude_string_form_empty", "2024-01-01", "2024-01-01T05:00:00Z", interval=H, exclude_calendar=[{}])
times(
    "exclude_other_minute",
    "2024-01-01",
    "2024-01-01T03:00:00Z",
    interval=[{"interval": "1800s"}],
    exclude_calendar=[{"hour": "*", "minute": "30"}],
)
times(
    "exclude_everything",
    "2024-01-01",
    "2024-01-05",
    structured_calendar=[full(hour=[span(9)])],
    exclude_structured_calendar=[full(hour=[span(9)])],
)
times(
    "exclude_in_zone",
    "2024-01-01",
    "2024-01-02",
    interval=[{"interval": "7200s"}],
    timezone_name="Asia/Tokyo",
    exclude_structured_calendar=[full(hour=[span(0, 11)], **ANY_MINUTE)],
)
times(
    "mixture",
    "2024-01-01",
    "2024-01-02",
    interval=[{"interval": "21600s"}],
    cron_string=["0 7 * * *"],
    calendar=[{"hour": "9"}],
    structured_calendar=[full(hour=[span(6)])],
)


@group.probe
def jitter(c: Ctx) -> Observation:
    """With jitter the times are not before the exact ones, within the bound,
    and the same each time one asks."""
    sid = c.id("sched")
    c.call(
        "CreateSchedule",
        schedule_id=sid,
        request_id=c.id("request"),
        schedule={
            "spec": {"interval": H, "jitter": "600s"},
            "state": {"paused": True},
            "action": {
                "start_workflow": {"workflow_id": "w", "workflow_type": {"name": "t"}, "task_queue": {"name": "q"}}
            },
        },
    )

    def ask() -> list[Any]:
        r = c.call(
            "ListScheduleMatchingTimes",
            schedule_id=sid,
            start_time="2024-01-01T00:30:00Z",
            end_time="2024-01-01T20:30:00Z",
        )
        return [t.seconds + t.nanos / 1e9 for t in r.start_time]

    a, b = ask(), ask()
    return {
        "count": len(a),
        "same_again": a == b,
        "within": all(0 <= t % 3600 <= 600 for t in a),
        "spread": len({round(t % 3600) for t in a}) > 5,
    }
