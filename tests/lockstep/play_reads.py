"""Reads with a token from an earlier step: `of` names another owner. Also the read of a close event."""

from server import Answer, Message, Refusal
from side import FirstPage, Side, Waiting
from steps import Step

PAGES_MAX = 100
CLIENTS = dict(
    old={"client-name": "temporal-java", "client-version": "1.3.1"},
    new={"client-name": "temporal-java", "client-version": "1.30.0", "supported-features": "follows-next-run-id"},
)


def read_page(side: Side, step: Step, token: bytes, is_backward: bool) -> Message:
    method = "GetWorkflowExecutionHistory" + "Reverse" * is_backward
    return side.call(method, execution=side.target(step), maximum_page_size=1, next_page_token=token)


def first_page(side: Side, step: Step, _label: str) -> Answer:
    """The servers end a page at different events, so only `other_pages` compares the events."""
    page, length = read_page(side, step, b"", bool(step["back"])), side.run(step.name, step["run"]).info.history_length
    if isinstance(page, Refusal):
        return page
    # A shorter history may have only one page.
    if length > 3:
        side.first_pages[step.name] = FirstPage(page, bool(step["back"]), length)
    return type(page)()


def other_pages(side: Side, step: Step, _label: str) -> Answer:
    """Returns the ids and the types of the events. `turn` asks in the other direction than the first page."""
    if not (first := side.first_pages.get(step["of"] or step.name)):
        return None
    pages = [first.page]
    while (token := pages[-1].next_page_token) and len(pages) < PAGES_MAX:
        if isinstance(page := read_page(side, step, token, first.is_backward != bool(step["turn"])), Refusal):
            return page
        pages.append(page)
    events = [event for page in pages for event in page.history.events]
    # Of the events that came after the first page, Temporal adds only one more page.
    outline = [dict(event_id=event.event_id, event_type=event.event_type) for event in events[: first.length + 1]]
    return type(first.page)(history=dict(events=outline))


def close_event(side: Side, step: Step, _label: str) -> Answer:
    run = side.run(step.name, step["run"])
    if run.is_open or not run.events:
        return None
    return side.call_as(
        CLIENTS[step["client"] or "new"],
        "GetWorkflowExecutionHistory",
        execution=run.info.execution,
        history_event_filter_type="HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT",
    )


def look(side: Side, step: Step, _label: str) -> None:
    """Keeps the long-poll token of a standalone activity."""
    described = side.call("DescribeActivityExecution", activity_id=side.prefix + step.name)
    side.long_poll_tokens[step.name] = getattr(described, "long_poll_token", b"")


def watch(side: Side, step: Step, label: str) -> None:
    """Leaves a description open until the activity differs from what the token says."""
    if token := side.long_poll_tokens.get(step["of"] or step.name):
        target = dict(activity_id=side.prefix + step.name, run_id=side.run_id(step.name, step["run"] or "0"))
        # Temporal 1.31 sends these parts also to a caller that does not ask for them.
        parts = dict(include_heartbeat_details=True, include_last_failure=True)
        call = side.begin("DescribeActivityExecution", **target, **parts, long_poll_token=token)
        side.waiting[label] = Waiting(step, call)
        side.pace.pause()


STEPS = dict(first_page=first_page, other_pages=other_pages, close_event=close_event, solo_look=look, solo_watch=watch)
