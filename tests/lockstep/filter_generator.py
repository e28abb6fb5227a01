"""Generates filters from a seed. It leaves out the forms that differences.md lists for filters."""

import random

from filter_population import KEYWORDS, TEXTS, TYPES


def quoted(*texts: str) -> list[str]:
    """Leaves out the texts that Temporal escapes wrongly for SQLite."""
    return ["'" + text.replace("'", "''") + "'" for text in texts if not set(text) & set('\\"\t\n')]


NUMBERS = ["-4", "0", "1", "+1", "3", "5", "9.5", "010", "1e1", ".1", "1.5", "'10'", "'-3.25'", "1e999"]
# No workflow has a time on these days, because SQLite compares the times of one day wrongly.
DATES = [
    *quoted("1650-01-01T00:00:00Z", "2000-01-01T00:00:00+02:00", "2024-02-01T00:00:00.25Z", "2500-01-01T00:00:00Z"),
    *["0", "1706745600000000000", "1.5", "'2024-02-01'"],
]
# Every closed workflow has lasted more than a microsecond and less than an hour.
DURATIONS = quoted("1ns", "0.5µs", "0.5μs", "-1d25h", "+1h", "1.5d", "1h1d", "100:00:00", "1:2:3.5", " 2h ", "1w", "0")
STATUSES = quoted("Running", "Completed", "Failed", "Terminated", "Unspecified", "WORKFLOW_EXECUTION_STATUS_RUNNING")
LITERALS = {
    "Note": [*quoted(*TEXTS, "CAFÉ", "creme", "viet", "ore", "οδος", "мои", "東", "ord*", "1001-order", " "), "1"],
    "Word": [*quoted(*KEYWORDS, "cafe", "# a", "/* a */"), '"beta"', "10", "5"],
    "Tags": [*quoted("alpha", "beta", "a", "a b", "10", "it's", "50%_off", "none"), "10"],
    "Amount": [*NUMBERS, "9007199254740993", "9007199254740992.0", "9223372036854775808"],
    "Ratio": NUMBERS,
    "Flag": ["true", "FALSE", "0", "1", "'1'"],
    "Due": DATES,
    "StartTime": DATES,
    "ExecutionTime": DATES,
    "CloseTime": DATES,
    "ExecutionDuration": [*DURATIONS, "0", "3600000000000"],
    "ExecutionStatus": [*STATUSES, "2", "5", "99", "'running'"],
    "HistoryLength": NUMBERS,
    "WorkflowId": quoted("w00", "w05", "w1", "w23", "x"),
    "RootWorkflowId": quoted("w01", "w12"),
    "ParentWorkflowId": quoted("w01"),
    "WorkflowType": quoted(*TYPES),
    "TaskQueue": quoted("q0", "q2"),
}
# No value has these prefixes in another case.
PREFIXES = quoted("", "alphab", "be", "w1", "q", "50%", "5_", "%", "it'", "Inv")
COMMENTS = ["/* it's */", "/**/", "-- a\n", "# a\n", "// a\n", "\n", "\t"]
MISTAKES = ["Nope = 1", "Word = beta", "Amount == 1", "Flag", "Amount IN ()", "Word LIKE 'a%'", "Word = NULL", "@"]


def comparison(chance: random.Random, name: str) -> str:
    one, two = chance.choices(LITERALS[name], k=2)
    negation = chance.choice(["", "NOT "])
    usual = [f"= {one}", f"{chance.choice(['=', '!=', '<>'])} {one}"]
    if name in ("Note", "Tags") and chance.random() < 0.7:
        return chance.choice(usual)
    others = [
        f"{chance.choice(['<', '<='])} {one}",
        f"{chance.choice(['>', '>='])} {one}",
        f"{negation}IN ({one}, {two})",
        f"{negation}BETWEEN {one} AND {two}",
        f"IS {negation}NULL",
    ]
    if name in ("Note", "Tags", "Word", "TaskQueue") or "Workflow" in name:
        others.append(f"{negation}STARTS_WITH {chance.choice(PREFIXES)}")
    return chance.choice(usual + others)


def condition(chance: random.Random) -> str:
    if chance.random() < 0.02:
        return chance.choice(MISTAKES)
    name = chance.choice([*LITERALS, "Note", "Note", "Tags", "Word"])
    column = f"`{name}`" if chance.random() < 0.1 else name
    comment = chance.choice(COMMENTS) if chance.random() < 0.1 else ""
    text = f"{column} {comment}{comparison(chance, name)}"
    # SQLite gives open runs a close time.
    return f"(CloseTime IS NOT NULL AND {text})" if name == "CloseTime" else text


def generate(chance: random.Random, depth: int = 2) -> str:
    if depth == 0 or chance.random() < 0.4:
        return condition(chance)
    form = chance.choice(["NOT {}", "not ({})", "{} AND {}", "{} or {}", "({} OR {})", "({}) && {}", "{} || {}"])
    return form.format(generate(chance, depth - 1), generate(chance, depth - 1))
