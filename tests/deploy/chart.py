"""Renders the Helm chart, and runs its pods as a kubelet would, without Kubernetes."""

import json
import os
import re
import ssl
import subprocess
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from container import PROGRAM, from_image
from sandbox import (
    DEPLOY,
    FOLLOWER,
    GRPC,
    HTTP,
    Machine,
    Sandbox,
    documented,
    get,
    manual,
    refusal,
    require_text,
    run,
    stop,
    wait_until,
)

CHART = DEPLOY / "helm/steadfast"
SERVICE = "steadfast.steadfast.svc.cluster.local"
DOMAIN = "steadfast-nodes.steadfast.svc.cluster.local"
PARTS = "backup.enabled=true,follow.enabled=true,serviceMonitor.enabled=true"
EVERYTHING = f"{PARTS},follow.encryptionSecret=backup-key,tls.clientAuth=required,tls.clientSecret=client"
IN_STORE = f"{PARTS},follow.into=s3://b/p,follow.secret=s3,follow.caConfigMap=cas,follow.serviceAccountName=backup"
PLAINTEXT = f"{PARTS},tls.enabled=false,accessControl.enabled=false"
SHRUNK = "joinMember=1,founders=5,replicas=3,removedMembers={4,5},listenHost=[::]"
REFUSED = {
    "founders=2,replicas=2": "founders must be",
    "replicas=5": "set joinMember",
    "joinMember=1,replicas=1,removedMembers={3}": "node 2 would lose its pod",
    "tls.serverSecret=a": "set both",
    "tls.enabled=false": "needs tls.enabled",
    "tls.clientAuth=false": "in quotes",
    "tls.clientAuth=required,backup.enabled=true": "need tls.clientSecret",
    "tls.clientAuth=required,follow.enabled=true": "need tls.clientSecret",
}


def helm(box: Sandbox, *words: str | Path) -> str:
    return run(["helm", *words], {"HOME": str(box.folder), "KUBECONFIG": os.devnull})


def render(box: Sandbox, *options: str) -> dict[str, Any]:
    """Returns the objects by `kind/name`. Python has no YAML reader, so a second chart turns them into JSON."""
    reader = box.folder / "reader"
    (reader / "templates").mkdir(parents=True, exist_ok=True)
    (reader / "Chart.yaml").write_text("{apiVersion: v2, name: reader, version: 1.0.0}")
    (reader / "input").write_text(helm(box, "template", "steadfast", CHART, "--namespace", "steadfast", *options))
    template = '{{ range splitList "\\n---\\n" (.Files.Get "input") }}\n---\n{{ fromYaml . | toJson }}{{ end }}'
    (reader / "templates/all.yaml").write_text(template)
    objects = [json.loads(line) for line in helm(box, "template", reader).splitlines() if line.startswith("{")]
    return {f"{found['kind']}/{found['metadata']['name']}": found for found in objects}


def check_templates(box: Sandbox) -> None:
    for values in ["replicas=3", "founders=5,replicas=5", SHRUNK, EVERYTHING, PLAINTEXT, IN_STORE]:
        helm(box, "lint", "--strict", CHART, "--set", values)
        objects = render(box, "--set", values)
        nodes = objects["StatefulSet/steadfast"]["spec"]
        assert nodes["podManagementPolicy"] == "Parallel"
        assert objects[f"Service/{nodes['serviceName']}"]["spec"]["publishNotReadyAddresses"]
        labels = nodes["template"]["metadata"]["labels"]
        assert objects["Service/steadfast"]["spec"]["selector"] == labels
        assert [port["port"] for port in objects["Service/steadfast"]["spec"]["ports"]] == [7233, 8233]
        assert objects["PodDisruptionBudget/steadfast"]["spec"]["selector"]["matchLabels"] == labels
    require_follower_in_store(render(box, "--set", IN_STORE))
    for values, reason in REFUSED.items():
        refused = refusal(partial(render, box, "--set", values))
        assert reason in refused, refused


def require_follower_in_store(objects: dict[str, Any]) -> None:
    assert "PersistentVolumeClaim/steadfast-follow" not in objects
    pod = objects["Deployment/steadfast-follow"]["spec"]["template"]
    (container,), monitor = pod["spec"]["containers"], objects["PodMonitor/steadfast-follow"]["spec"]
    assert "--into=s3://b/p" in container["args"] and container["envFrom"] == [{"secretRef": {"name": "s3"}}]
    assert [it["name"] for it in container["volumeMounts"]] == [it["name"] for it in pod["spec"]["volumes"]]
    assert monitor["selector"]["matchLabels"] == pod["metadata"]["labels"]
    assert container["ports"] == [{"name": monitor["podMetricsEndpoints"][0]["port"], "containerPort": FOLLOWER}]


@dataclass
class Kubelet:
    box: Sandbox
    secrets: dict[str, dict[str, Path]]
    objects: dict[str, Any]
    machines: dict[str, Machine] = field(default_factory=dict)

    def files(self, volume: Any) -> dict[str, str]:
        if "configMap" in volume:
            return dict(self.objects[f"ConfigMap/{volume['configMap']['name']}"]["data"])
        if "projected" in volume:
            sources = [source["secret"] for source in volume["projected"]["sources"]]
            return {path: text for it in sources for path, text in self.secret_files(it["name"], it).items()}
        return self.secret_files(volume["secret"]["secretName"], volume["secret"])

    def secret_files(self, name: str, source: Any) -> dict[str, str]:
        secret = self.secrets[name]
        items = source.get("items", [{"key": key, "path": key} for key in secret])
        return {item["path"]: secret[item["key"]].read_text() for item in items}

    def machine(self, host: str, pod: Any) -> Machine:
        """Mounts the pod's volumes. They belong to root and to the pod's fsGroup."""
        if host not in self.machines:
            self.machines[host] = from_image(self.box, host)
        machine, context = self.machines[host], pod["securityContext"]
        machine.user, machine.groups = f"{context['runAsUser']}:{context['runAsGroup']}", str(context["fsGroup"])
        volumes = {volume["name"]: volume for volume in pod["volumes"] if "persistentVolumeClaim" not in volume}
        for mount in pod["containers"][0]["volumeMounts"]:
            folder, volume = machine.path(mount["mountPath"]), volumes.get(mount["name"])
            folder.mkdir(exist_ok=True)
            os.chown(folder, 0, context["fsGroup"])
            folder.chmod(0o2755 if volume else 0o2775)
            if not volume:
                (folder / "lost+found").mkdir(0o700, exist_ok=True)
                continue
            for name, text in self.files(volume).items():
                (folder / name).write_text(text)
                (folder / name).chmod(volume.get("secret", volume.get("projected", {})).get("defaultMode", 0o644))
        return machine

    def node_pod(self) -> Any:
        return self.objects["StatefulSet/steadfast"]["spec"]["template"]["spec"]

    def start(self, ordinal: int) -> subprocess.Popen[bytes]:
        machine = self.machine(host_of(ordinal), self.node_pod())
        (container,) = self.node_pod()["containers"]
        fields = {"metadata.name": f"steadfast-{ordinal}", "metadata.labels['apps.kubernetes.io/pod-index']": ordinal}
        env = {entry["name"]: str(fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]) for entry in container["env"]}
        words = [re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], word) for word in container["args"]]
        return self.box.start(f"steadfast-{ordinal}", machine.command([PROGRAM, *words]), env | machine.addresses())

    def wait_for_probes(self, ordinal: int) -> None:
        # A kubelet checks no certificate, and has none.
        tls = ssl.create_default_context()
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        for name in ["livenessProbe", "readinessProbe"]:
            probe = self.node_pod()["containers"][0][name]["httpGet"]
            wait_until(partial(get, f"{probe['scheme'].lower()}://{host_of(ordinal)}:{HTTP}{probe['path']}", tls))

    def found_cluster(self) -> dict[int, subprocess.Popen[bytes]]:
        spec = self.objects["StatefulSet/steadfast"]["spec"]
        ordinals = range(spec["ordinals"]["start"], spec["ordinals"]["start"] + spec["replicas"])
        self.box.name(SERVICE, host_of(ordinals[-1]))
        nodes = {ordinal: self.start(ordinal) for ordinal in ordinals}
        for ordinal in ordinals:
            self.wait_for_probes(ordinal)
        return nodes

    def back_up(self) -> None:
        pod = self.objects["CronJob/steadfast-backup"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        machine = self.machine("backup", pod)
        run(machine.command([PROGRAM, *pod["containers"][0]["args"]]))
        self.box.require_backup(machine.path("/backups/steadfast"))

    def follow(self, *options: str) -> None:
        pod = self.objects["Deployment/steadfast-follow"]["spec"]["template"]["spec"]
        machine = self.machine("follower", pod)
        follower = self.box.start("follower", machine.command([PROGRAM, *pod["containers"][0]["args"]]), {})
        self.box.require_follower(follower, "follower", machine.path("/backups/steadfast"), *options)

    def scrape(self, ordinal: int) -> None:
        """Reads the metrics with the settings of the ServiceMonitor."""
        (endpoint,) = self.objects["ServiceMonitor/steadfast"]["spec"]["endpoints"]
        assert endpoint["honorLabels"]
        config = endpoint["tlsConfig"]
        chosen = [config["ca"]["secret"], config["cert"]["secret"], config["keySecret"]]
        ca, cert, key = (self.secrets[entry["name"]][entry["key"]] for entry in chosen)
        tls = ssl.create_default_context(cafile=ca)
        tls.load_cert_chain(cert, key)
        credentials = endpoint["authorization"]["credentials"]
        api_key = self.secrets[credentials["name"]][credentials["key"]].read_text().strip()
        self.box.name(config["serverName"], host_of(ordinal))
        wait_until(partial(get, f"{endpoint['scheme']}://{config['serverName']}:{HTTP}/metrics", tls, api_key))


def host_of(ordinal: int) -> str:
    return f"steadfast-{ordinal}.{DOMAIN}"


def check_pods(box: Sandbox) -> None:
    box.client(*documented(manual(), "steadfast certs --certs-dir certs --host 'nodes")[1:])
    certs = box.folder / "certs"
    backup_key = box.folder / "backup-key"
    backup_key.write_text(os.urandom(32).hex())
    secrets = {
        "backup-key": {"key": backup_key},
        "steadfast-tls": {file.name: file for file in (certs / "nodes").iterdir()},
        "steadfast-admin": {"admin-key": certs / "admin-key"},
        "steadfast-metrics": {"key": box.folder / "metrics-key"},
        "client": {"tls.crt": certs / "client.pem", "tls.key": certs / "client.key"},
    }
    options = ["--set", EVERYTHING, "--set-json", 'dynamicConfig={"limit.historyCount.error":[{"value":7654321}]}']
    kubelet = Kubelet(box, secrets, render(box, *options))
    nodes = kubelet.found_cluster()
    box.require_secure_service(SERVICE, certs)
    admin = box.as_admin(SERVICE, certs)
    wait_until(lambda: require_text(admin("cluster", "config", "list"), "7654321"))
    kubelet.back_up()
    kubelet.follow(f"--encryption-key-file={backup_key}")
    (box.folder / "metrics-key").write_text(admin(*documented(manual(), "steadfast key create")[1:]))
    kubelet.scrape(3)

    # The same certificates, as cert-manager stores them.
    own = secrets.pop("steadfast-tls")
    for name, ca in [("server", "ca.pem"), ("peer", "peer-ca.pem")]:
        secrets[name] = {"tls.crt": own[f"{name}.pem"], "tls.key": own[f"{name}.key"], "ca.crt": own[ca]}
    for machine in kubelet.machines.values():
        for file in machine.path("/tls").iterdir():
            file.unlink()
    managed = "joinMember=1,replicas=4,tls.serverSecret=server,tls.peerSecret=peer"
    kubelet.objects = render(box, *options, "--set", managed)
    kubelet.scrape(3)
    for ordinal in sorted(nodes, reverse=True):
        stop(nodes[ordinal])
        nodes[ordinal] = kubelet.start(ordinal)
        kubelet.wait_for_probes(ordinal)
    kubelet.start(4)
    kubelet.wait_for_probes(4)
    wait_until(lambda: admin("cluster", "promote", "--member", "4"))


def check_plaintext_pod(box: Sandbox) -> None:
    kubelet = Kubelet(box, {}, render(box, "--set", f"{PLAINTEXT},founders=1,replicas=1"))
    kubelet.found_cluster()
    box.client("cluster", "health", "--address", f"{SERVICE}:{GRPC}")
    kubelet.back_up()
    kubelet.follow()
