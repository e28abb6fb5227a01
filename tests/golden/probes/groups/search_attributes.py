"""Search attributes of a namespace through the operator service, and their use
when a workflow starts. Each probe that adds some has its own namespace."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, RpcFail, payload, sa

group = Group("search_attributes", parallel=5)
T = "INDEXED_VALUE_TYPE_"


def fresh(c: Ctx) -> None:
    """A namespace of its own for the probe."""
    name = c.id("own")
    c.call("RegisterNamespace", namespace=name, workflow_execution_retention_period="86400s")
    c.ns = name

    def ok() -> bool:
        try:
            c.call("ListSearchAttributes")
            c.call("ListWorkflowExecutions")
            return True
        except RpcFail:
            return False

    c.until(ok, every=0.3)


def add(c: Ctx, **attrs: Any) -> Json:
    return c.err(
        "AddSearchAttributes", search_attributes={k: (T + v if isinstance(v, str) else v) for k, v in attrs.items()}
    )


def custom(c: Ctx) -> Json:
    return c.obs("ListSearchAttributes", pick=lambda r: {k: int(v) for k, v in sorted(r.custom_attributes.items())})


@group.probe
def list_system_attributes(c: Ctx) -> Observation:
    return c.obs("ListSearchAttributes", pick=lambda r: {k: int(v) for k, v in sorted(r.system_attributes.items())})


@group.probe
def list_custom_of_new_namespace(c: Ctx) -> Observation:
    fresh(c)
    return custom(c)


@group.probe
def add_every_type(c: Ctx) -> Observation:
    fresh(c)
    o = add(
        c,
        AText="TEXT",
        AKeyword="KEYWORD",
        AnInt="INT",
        ADouble="DOUBLE",
        ABool="BOOL",
        ADate="DATETIME",
        AList="KEYWORD_LIST",
    )
    return [o, custom(c)]


@group.probe
def add_same_again(c: Ctx) -> Observation:
    fresh(c)
    return [add(c, K="KEYWORD"), add(c, K="KEYWORD"), custom(c)]


@group.probe
def add_same_name_other_type(c: Ctx) -> Observation:
    fresh(c)
    return [add(c, K="KEYWORD"), add(c, K="INT"), custom(c)]


@group.probe
def add_old_and_new_together(c: Ctx) -> Observation:
    fresh(c)
    return [add(c, K="KEYWORD"), add(c, K="KEYWORD", L="INT"), custom(c)]


def bad_add(name: str, **attrs: Any) -> None:
    def fn(c: Ctx) -> Observation:
        fresh(c)
        return [add(c, **attrs), custom(c)]

    group.add("add_" + name, fn)


bad_add("system_name", WorkflowId="KEYWORD")
bad_add("system_name_close_time", CloseTime="DATETIME")
bad_add("predefined_name", TemporalChangeVersion="KEYWORD_LIST")
bad_add("predefined_binary_checksums", BinaryChecksums="KEYWORD_LIST")
bad_add("reserved_prefix", TemporalMine="KEYWORD")
bad_add("reserved_prefix_schedule_id", ScheduleId="KEYWORD")
bad_add("type_unspecified", K=0)
bad_add("type_unknown", K=99)
bad_add("empty_name", **{"": "KEYWORD"})
bad_add("name_with_space", **{"a b": "KEYWORD"})
bad_add("name_with_quote", **{"a'b": "KEYWORD"})
bad_add("name_with_backtick", **{"a`b": "KEYWORD"})
bad_add("name_with_hyphen", **{"a-b": "KEYWORD"})
bad_add("name_with_dot", **{"a.b": "KEYWORD"})
bad_add("name_leading_digit", **{"1ab": "KEYWORD"})
bad_add("name_unicode", **{"\u00fcber": "KEYWORD"})
bad_add("name_is_sql_word", **{"select": "KEYWORD"})
bad_add("name_of_column", Keyword01="KEYWORD")
bad_add("name_256_long", **{"k" * 256: "KEYWORD"})
bad_add("none")


def limit(kind: str, count: int) -> None:
    def fn(c: Ctx) -> Observation:
        fresh(c)
        out = [add(c, **{f"A{i:02}": kind}) for i in range(count)]
        return {"last_ok": "ok" in out[-1], "first_over": add(c, Over=kind), "custom": custom(c)}

    group.add(f"limit_of_{kind.lower()}", fn)


limit("BOOL", 3)
limit("INT", 3)
limit("DOUBLE", 3)
limit("DATETIME", 3)
limit("TEXT", 3)
limit("KEYWORD_LIST", 3)
limit("KEYWORD", 10)


@group.probe
def limit_in_one_request(c: Ctx) -> Observation:
    fresh(c)
    return [add(c, A="BOOL", B="BOOL", C="BOOL", D="BOOL"), custom(c)]


@group.probe
def remove(c: Ctx) -> Observation:
    fresh(c)
    add(c, K="KEYWORD", L="INT")
    return [c.err("RemoveSearchAttributes", search_attributes=["K"]), custom(c)]


@group.probe
def remove_unknown(c: Ctx) -> Observation:
    return c.err("RemoveSearchAttributes", search_attributes=["NoSuch"])


@group.probe
def remove_system(c: Ctx) -> Observation:
    return c.err("RemoveSearchAttributes", search_attributes=["WorkflowId"])


@group.probe
def remove_known_and_unknown(c: Ctx) -> Observation:
    fresh(c)
    add(c, K="KEYWORD")
    return [c.err("RemoveSearchAttributes", search_attributes=["K", "NoSuch"]), custom(c)]


@group.probe
def remove_makes_room(c: Ctx) -> Observation:
    fresh(c)
    add(c, A="BOOL", B="BOOL", C="BOOL")
    c.call("RemoveSearchAttributes", search_attributes=["B"])
    return [add(c, D="BOOL"), custom(c)]


@group.probe
def remove_and_add_with_other_type(c: Ctx) -> Observation:
    fresh(c)
    add(c, K="KEYWORD")
    c.call("RemoveSearchAttributes", search_attributes=["K"])
    return [add(c, K="INT"), custom(c)]


@group.probe
def list_of_unknown_namespace(c: Ctx) -> Observation:
    return c.err("ListSearchAttributes", namespace="probe-nope")


# ---- use at start


def start(c: Ctx, attrs: Any) -> Json:
    return c.err("StartWorkflowExecution", **c.start_fields(c.id("wf"), c.id("tq"), search_attributes=attrs))


def use(name: str, **attrs: Any) -> None:
    group.add("start_" + name, lambda c: start(c, sa(**attrs)))


@group.setup
def setup(c: Ctx) -> None:
    c.call(
        "AddSearchAttributes",
        search_attributes={
            "SText": T + "TEXT",
            "SKeyword": T + "KEYWORD",
            "SInt": T + "INT",
            "SDouble": T + "DOUBLE",
            "SBool": T + "BOOL",
            "SDate": T + "DATETIME",
            "SList": T + "KEYWORD_LIST",
        },
    )

    def ready() -> bool:
        try:
            wid = c.id("wf")
            c.start(wid, c.id("tq"), search_attributes=sa(SKeyword="x", SInt=1, SList=["a"]))
            c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": wid})
            return True
        except RpcFail:
            return False

    c.until(ready, every=0.3)


use("unknown_name", NoSuchAttribute="x")
use("unknown_and_known", NoSuchAttribute="x", SInt=1)
use("system_name", WorkflowId="x")
use("system_close_time", CloseTime="2024-01-01T00:00:00Z")
use("execution_status", ExecutionStatus="Completed")
use("predefined_change_version", TemporalChangeVersion=["a-1"])
use("predefined_namespace_division", TemporalNamespaceDivision="mine")
use("predefined_binary_checksums", BinaryChecksums=["abc"])
use("predefined_scheduled_by", TemporalScheduledById="mine")
use("predefined_build_ids", BuildIds=["abc"])
use("schedule_id_alias", ScheduleId="abc")
use("temporal_prefix_unknown", TemporalNoSuch="abc")
use("alias_used_as_column", Keyword01="x")
use(
    "all_types",
    SText="hello world",
    SKeyword="k",
    SInt=7,
    SDouble=1.5,
    SBool=True,
    SDate="2024-01-02T03:04:05Z",
    SList=["a", "b"],
)
use("typed_payload", SInt=("Int", 5))
use("typed_payload_wrong_type", SInt=("Keyword", "5"))
use("typed_payload_unknown_type", SInt=("NoSuchType", 5))
use("int_given_string", SInt="5")
use("int_given_word", SInt="abc")
use("int_given_double", SInt=1.5)
use("int_given_bool", SInt=True)
use("int_given_list_of_one", SInt=[5])
use("int_given_list_of_two", SInt=[5, 6])
use("int_given_empty_list", SInt=[])
use("int_given_null", SInt=None)
use("int_given_object", SInt={"a": 1})
use("int_too_big", SInt=2**63)
use("double_given_int", SDouble=3)
use("double_given_string", SDouble="1.5")
use("double_given_word", SDouble="x")
use("bool_given_string", SBool="true")
use("bool_given_int", SBool=1)
use("bool_given_word", SBool="yes")
use("keyword_given_int", SKeyword=5)
use("keyword_given_list_of_one", SKeyword=["a"])
use("keyword_given_list_of_two", SKeyword=["a", "b"])
use("keyword_empty_string", SKeyword="")
use("list_given_string", SList="a")
use("list_given_mixed", SList=["a", 5])
use("list_empty", SList=[])
use("text_given_int", SText=5)
use("text_given_list", SText=["a", "b"])
use("date_given_nanos", SDate=1704164645000000000)
use("date_given_word", SDate="yesterday")
use("date_without_zone", SDate="2024-01-02T03:04:05")
use("date_only", SDate="2024-01-02")
use("date_with_offset", SDate="2024-01-02T03:04:05+02:00")
use("value_over_2_kib", SKeyword="x" * 2049)
use("value_at_2_kib", SKeyword="x" * 2000)
use("value_over_2_kib_text", SText="x" * 2049)


@group.probe
def start_bad_json(c: Ctx) -> Observation:
    return start(c, {"indexed_fields": {"SInt": payload(b"{oops", "json/plain")}})


@group.probe
def start_other_encoding(c: Ctx) -> Observation:
    return start(c, {"indexed_fields": {"SInt": payload(b"5", "binary/plain")}})


@group.probe
def start_no_encoding(c: Ctx) -> Observation:
    return start(c, {"indexed_fields": {"SInt": payload(b"5", None)}})


@group.probe
def start_null_payload(c: Ctx) -> Observation:
    return start(c, {"indexed_fields": {"SInt": payload(b"", "binary/null")}})


@group.probe
def start_empty_map(c: Ctx) -> Observation:
    return start(c, {"indexed_fields": {}})


@group.probe
def start_event_and_describe_show_types(c: Ctx) -> Observation:
    """The started event and the description carry the type of each value."""
    wid, _, run = c.new(
        search_attributes=sa(
            SText="hello world",
            SKeyword="k",
            SInt=7,
            SDouble=1.5,
            SBool=True,
            SDate="2024-01-02T03:04:05Z",
            SList=["a", "b"],
        )
    )
    ev = c.events(wid)[0].workflow_execution_started_event_attributes.search_attributes
    return {"event": c.norm(ev), "describe": c.norm(c.describe(wid).workflow_execution_info.search_attributes)}


@group.probe
def start_null_value_shown(c: Ctx) -> Observation:
    wid, _, run = c.new(search_attributes=sa(SKeyword="k", SInt=None))
    ev = c.events(wid)[0].workflow_execution_started_event_attributes.search_attributes
    return {"event": c.norm(ev), "describe": c.norm(c.describe(wid).workflow_execution_info.search_attributes)}


@group.probe
def removed_attribute_can_not_be_used(c: Ctx) -> Observation:
    fresh(c)
    add(c, K="KEYWORD")

    def known() -> bool:
        return "ok" in start(c, sa(K="x"))

    c.until(known, every=0.3)
    c.call("RemoveSearchAttributes", search_attributes=["K"])

    def gone() -> bool:
        return "code" in start(c, sa(K="x"))

    c.until(gone, every=0.3)
    return start(c, sa(K="x"))


group.message_matters("start_unknown_name")
