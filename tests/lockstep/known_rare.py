"""How rare calls differ on purpose. Each name begins a row in a page of differences."""

from compare import Difference
from scene import Rules, Scene, Sort

listed = Rules(Sort.LISTED)


@listed(
    "Task queue named `temporal-sys-per-ns-tq`",
    r"\w+: INVALID_ARGUMENT / (OK|ALREADY_EXISTS|no answer) = .*internal per-namespace task queue.*"
    r"|update_start: INVALID_ARGUMENT / (OK|ALREADY_EXISTS|no answer) = .*",
    ends=True,
)
def names_system_queue(scene: Scene, found: Difference) -> bool:
    step = scene.caller(found)
    return any(part["queue"] == "system" for part in (step, *step.commands))


@listed(
    "Page token of a history in the other direction",
    r"other_pages: \w+ / INVALID_ARGUMENT = .* / Invalid NextPageToken\.",
)
def has_turned(scene: Scene, _found: Difference) -> bool:
    return bool(scene.step["turn"])


@listed(
    "Search attribute of a deployment in the start of a standalone activity",
    r"solo_start: INVALID_ARGUMENT / (OK|ALREADY_EXISTS) = TemporalWork\w+ attribute can't be set .*",
    ends=True,
)
def names_attribute(scene: Scene, found: Difference) -> bool:
    return found.left.startswith(scene.step["key"] + " ")


listed(
    "Null or an empty list in the search attributes of a schedule",
    r"schedule\.\S*search_attributes\.\S+\[LockstepKey\] = (Keyword)?(null|\[\]|) / -",
)


@listed(
    "Expiration time of an activity whose options were changed",
    r"(closed )?run\.pending_activities\.expiration_time = .*",
)
def follows_new_time_out(scene: Scene, found: Difference) -> bool:
    """Steadfast's time follows from the schedule-to-close time-out that Temporal describes."""
    pending = scene.theirs(found).described.pending_activities[found.position :][:1]
    hours = sum(one.activity_options.schedule_to_close_timeout.seconds / 3600 for one in pending)
    return bool(pending and scene.taken("act_options")) and found.right == (f"now{hours:+}h" if hours else "-")
