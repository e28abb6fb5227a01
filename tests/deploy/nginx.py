"""Runs nginx with the configuration of deploy/, in front of three nodes."""

import json
import ssl
import urllib.request

from sandbox import DEPLOY, GRPC, HTTP, RAFT, Sandbox, on_test_ports, wait_until

NAME = "flows.example.com"
TEMPORARY = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]


def start_nodes(box: Sandbox) -> None:
    box.client("certs", "--host", "a,b,c", "--name", NAME)
    members = ",".join(f"{number}={host}:{RAFT}" for number, host in enumerate("abc", 1))
    for host in [*"abc", NAME]:
        box.name(host, host)
    for number, host in enumerate("abc", 1):
        options = {
            "node-id": number,
            "initial-members": members,
            "grpc-address": f"{host}:{GRPC}",
            "raft-address": f"{host}:{RAFT}",
            "http-address": f"{host}:{HTTP}",
            "data-dir": box.folder / host,
            "tls-dir": box.folder / "certs" / host,
            "admin-key-file": box.folder / "certs/admin-key",
            "audit-log": box.folder / "audit",
        }
        words = [f"--{name}={value}" for name, value in options.items()]
        box.start(host, [box.program, "server", "--access-control", *words], {})


def start_nginx(box: Sandbox) -> None:
    site = on_test_ports((DEPLOY / "nginx/steadfast.conf").read_text())
    site = site.replace("/etc/nginx/steadfast", str(box.folder / "certs/a"))
    paths = "".join(f"{name}_temp_path {box.folder}/{name};" for name in TEMPORARY)
    start = f"daemon off; user root; pid {box.folder}/pid; error_log stderr; events {{}}"
    (box.folder / "nginx.conf").write_text(f"{start} http {{ access_log off; {paths}\n{site} }}")
    box.start("nginx", ["nginx", "-e", "stderr", "-c", box.folder / "nginx.conf"], {})


def check_nginx(box: Sandbox) -> None:
    start_nodes(box)
    certs = box.folder / "certs"
    wait_until(lambda: box.as_admin("a", certs)("cluster", "health", "--strict"))
    start_nginx(box)
    box.require_secure_service(NAME, certs)
    box.as_admin(NAME, certs)("bench", "--workflows", "1", "--warmup", "0", "--payload-bytes", "1000000")

    # Without `Sec-Fetch-Site`, the node decides by `Origin` and `Host`.
    site, key = f"https://{NAME}:{HTTP}", (certs / "admin-key").read_text().strip()
    tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certs / "ca.pem"))
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls, urllib.request.HTTPCookieProcessor())
    login = urllib.request.Request(f"{site}/ui/login", f"key={key}&next=/".encode(), {"Origin": site})
    with browser.open(login, timeout=20) as page:
        assert "Log out" in page.read().decode()

    # By default, nginx refuses a body above 1 MiB.
    start = {"workflowType": {"name": "w"}, "taskQueue": {"name": "q"}, "input": ["x" * 1_500_000]}
    headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
    url = f"{site}/api/v1/namespaces/default/workflows/large"
    browser.open(urllib.request.Request(url, json.dumps(start).encode(), headers), timeout=20).close()

    lines = [json.loads(line) for line in (box.folder / "audit").read_text().splitlines()]
    starts = [line for line in lines if line["method"] == "StartWorkflowExecution"]
    assert starts and all(line["forwarded_for"] for line in starts), starts
