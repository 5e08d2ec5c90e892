"""The Helm chart is linted and rendered. tests/package/kubernetes.sh installs it in a Kubernetes cluster."""
import json
import os
import pathlib
import re
import subprocess

from support.documents import read_document
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.npm import need

REQUIRED = {"token": {"secret": "db-token"}, "tls": {"secret": "db-tls"}}
OPTIONAL = {"tls": {"issuer": "ca"}, "networkPolicy": {"enabled": True},
            "podMonitor": {"enabled": True, "tokenSecret": "monitor"}, "archive": {"secret": "s3"},
            "restoreFrom": "s3://bucket/db"}


def chart(ctx):
    return os.path.join(ctx.source_dir, "packaging", "helm", "grizzly")


def helm(ctx, *words, values=None):
    need(ctx, "helm")
    return subprocess.run(["helm", *words, "--values", "-"], input=json.dumps(values or {}), capture_output=True,
                          text=True, check=False, timeout=60, env=dict(os.environ, KUBECONFIG=os.devnull))


def parse_yaml(ctx, text):
    """Returns the documents in text. Python has no YAML parser, so a small chart converts them to JSON."""
    converter = pathlib.Path(ctx.directory, "converter")
    (converter / "templates").mkdir(parents=True, exist_ok=True)
    (converter / "Chart.yaml").write_text("apiVersion: v2\nname: converter\nversion: 1.0.0\n")
    (converter / "templates" / "json.yaml").write_text(
        "documents:\n{{- range .Values.documents }}\n- {{ fromYaml . | toJson }}\n{{- end }}\n")
    done = helm(ctx, "template", str(converter), values={"documents": re.split(r"^---\n", text, flags=re.M)})
    assert done.returncode == 0, done.stderr
    return [json.loads(line[2:]) for line in done.stdout.splitlines() if line.startswith('- {"')]


def render(ctx, release="db", *options, **values):
    """Returns the objects of a release, by kind and name."""
    done = helm(ctx, "template", release, chart(ctx), "--namespace", "shop", *options, values={**REQUIRED, **values})
    assert done.returncode == 0, done.stderr
    return {(o["kind"], o["metadata"]["name"]): o for o in parse_yaml(ctx, done.stdout)}


def pod_of(objects, kind="StatefulSet", name="db"):
    return objects[kind, name]["spec"]["template"]


def container_of(objects):
    return pod_of(objects)["spec"]["containers"][0]


def settings_of(objects):
    return json.loads(objects["ConfigMap", "db-settings"]["data"]["settings.json"])


@scenario(start=False, no_asan="runs none of our programs")
def lints_and_refuses_wrong_values(ctx):
    for values in REQUIRED, {**REQUIRED, **OPTIONAL}:
        done = helm(ctx, "lint", "--strict", chart(ctx), values=values)
        assert done.returncode == 0, done.stdout
    for wrong, message in (({"tls": {}}, "insecure=true"), ({"token": {}}, "token.secret"), ({"hosts": 0}, "hosts"),
                           ({"replicas": 5}, "replicas"), ({"insecure": "false"}, "insecure"),
                           ({"restoreFrom": "s3://a/$(PEERS)"}, "restoreFrom"),
                           ({"podMonitor": {"enabled": True}}, "podMonitor.tokenSecret"),
                           ({"podMonitor": {"enabled": True, "tokenSecret": "db-token"}}, "podMonitor.tokenSecret"),
                           ({"fullnameOverride": "1db"}, "letter")):
        done = helm(ctx, "template", "db", chart(ctx), values={**REQUIRED, **wrong})
        assert done.returncode != 0 and message in done.stderr, (wrong, done.stderr)
    page = read_document(ctx.cluster(), "docs/reference/helm-chart.md")
    (defaults,) = parse_yaml(ctx, pathlib.Path(chart(ctx), "values.yaml").read_text())
    assert [name for name in defaults if not re.search("`%s[`.]" % name, page)] == []


@scenario(start=False, no_asan="runs none of our programs")
def pods_are_restricted_and_only_settings_restart_them(ctx):
    three, five = render(ctx), render(ctx, hosts=5)
    hosts, job = pod_of(three), pod_of(three, "Job", "db-shrink")
    for pod in hosts["spec"], job["spec"]:
        assert pod["securityContext"]["runAsNonRoot"] and pod["automountServiceAccountToken"] is False
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert pod["containers"][0]["securityContext"] == {
            "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
        mounted = {m["name"] for m in pod["containers"][0]["volumeMounts"]}
        assert mounted - {"data"} == {v["name"] for v in pod["volumes"]}
    user = "USER %(runAsUser)d:%(runAsGroup)d\n" % hosts["spec"]["securityContext"]
    assert user in pathlib.Path(ctx.source_dir, "packaging", "Dockerfile").read_text()
    for selector in (three["Service", "db"]["spec"]["selector"], three["Service", "db-hosts"]["spec"]["selector"],
                     three["PodDisruptionBudget", "db"]["spec"]["selector"]["matchLabels"]):
        assert selector.items() <= hosts["metadata"]["labels"].items()
        assert not selector.items() <= job["metadata"]["labels"].items()

    assert five["ConfigMap", "db-hosts"]["data"]["peers"].split(",") == [
        "db-%d.db-hosts.shop.svc:8080" % i for i in range(5)]
    assert five["StatefulSet", "db"]["spec"]["replicas"] == 5 and pod_of(five) == hosts
    assert pod_of(render(ctx, settings={"lease_ms": 800}))["metadata"] != hosts["metadata"]


@scenario(start=False, no_asan="runs none of our programs")
def values_reach_the_objects_unchanged(ctx):
    text = 'a: "b"\n{{ c }} # $(d) \\'
    objects = render(ctx, tls={}, insecure=True, token={"secret": "null"}, podAnnotations={"note": text},
                     podLabels={"mesh": "false", "app.kubernetes.io/component": "host"}, allowQuorumLoss=True,
                     storage={"class": "1e3"}, service={"annotations": {"note": text}},
                     settings={"http_port": 9000, "log": {"max_bytes": 1 << 40}, "logging": {"stderr": False},
                               "archive": {"dir": text}})
    assert settings_of(objects) == {"insecure": True, "drain_ms": 5000, "http_port": 9000, "archive": {"dir": text},
                                    "log": {"max_bytes": 1 << 40}, "logging": {"stderr": False}}
    assert pod_of(objects)["metadata"]["annotations"]["note"] == text
    job = pod_of(objects, "Job", "db-shrink")
    assert job["metadata"]["annotations"] == {"note": text}
    assert job["metadata"]["labels"].items() >= {"mesh": "false", "app.kubernetes.io/component": "shrink"}.items()
    assert {"name": "ALLOW_QUORUM_LOSS", "value": "true"} in job["spec"]["containers"][0]["env"]
    assert objects["Service", "db"]["metadata"]["annotations"] == {"note": text}
    assert objects["StatefulSet", "db"]["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "1e3"
    assert [v["secret"]["secretName"] for v in pod_of(objects)["spec"]["volumes"] if "secret" in v] == ["null"]
    probe = container_of(objects)["readinessProbe"]["httpGet"]
    assert probe == {"path": "/ready?settled", "port": 9000, "scheme": "HTTP"}

    objects = render(ctx, clusterDomain="example.net", **OPTIONAL)
    certificate = objects["Certificate", "db"]["spec"]
    assert {settings_of(objects)["tls"]["member_name"], "db.shop.svc.example.net"} <= set(certificate["dnsNames"])
    assert set(settings_of(objects)["tls"]) == {"cert_file", "key_file", "ca_file", "member_name"}
    upgraded = render(ctx, "db", "--is-upgrade", **OPTIONAL)  # Pods of 0.8.0 read these settings too.
    assert settings_of(upgraded)["tls"]["member_name_exact"] is True
    assert objects["NetworkPolicy", "db"]["spec"]["ingress"][0]["ports"][0]["endPort"] == 8080 + 331
    assert objects["PodMonitor", "db"]["spec"]["podMetricsEndpoints"][0]["scheme"] == "https"
    assert container_of(objects)["args"][-2:] == ["--restore-from", "s3://bucket/db"]
    assert container_of(objects)["readinessProbe"]["httpGet"]["scheme"] == "HTTPS"

    page = read_document(ctx.cluster(), "docs/reference/helm-chart.md")
    example = re.search(r"```yaml\n(settings:\n  feed:.*?)```", page, re.S)
    (values,) = parse_yaml(ctx, example[1])
    objects = render(ctx, **values)
    assert settings_of(objects)["feed"] == values["settings"]["feed"]
    assert values["extraVolumeMounts"][0] in container_of(objects)["volumeMounts"]
    assert values["extraVolumes"][0] in pod_of(objects)["spec"]["volumes"]

    first, second = (render(ctx, "x" * 52 + last) for last in "ab")
    assert not first.keys() & second.keys()
    assert all(len(name) <= (52 if kind == "StatefulSet" else 63) for kind, name in first)


@scenario(start=False, no_asan="runs none of our programs")
def jobs_override_the_annotations_and_labels_of_the_pods(ctx):
    shared, own = {"inject": "true", "role": "db", "team": "a"}, {"inject": "false", "role": ""}
    objects = render(ctx, partitions=2, podAnnotations=shared, podLabels=shared, jobPodAnnotations=own,
                     jobPodLabels={**own, "app.kubernetes.io/component": "host"})
    for name in "shrink", "remove", "add":
        job = pod_of(objects, "Job", "db-" + name)["metadata"]
        assert job["annotations"] == {**shared, **own}
        assert job["labels"].items() >= {**shared, **own, "app.kubernetes.io/component": name}.items()
    for kind in "annotations", "labels":
        assert pod_of(objects)["metadata"][kind].items() >= shared.items()


@scenario(start=False, no_asan="runs none of our programs")
def each_partition_has_its_own_pods_and_services(ctx):
    objects = render(ctx, partitions=3, hosts=2, tls={"issuer": "ca"},
                     settings={"remote": {"allow": ["other:1"]}, "archive": {"url": "s3://b/db/"}})
    names = ["db", "db-p2", "db-p3"]
    for name in names:
        for selector in (objects["Service", name]["spec"]["selector"],
                         objects["Service", name + "-hosts"]["spec"]["selector"],
                         objects["PodDisruptionBudget", name]["spec"]["selector"]["matchLabels"]):
            assert [n for n in names if selector.items() <= pod_of(objects, name=n)["metadata"]["labels"].items()] == [
                name]
        volumes = pod_of(objects, name=name)["spec"]["volumes"]
        assert {"name": "settings", "configMap": {"name": "db-settings"}} in volumes
        assert name + ".shop.svc" in objects["Certificate", "db"]["spec"]["dnsNames"]
    variables = {v["name"]: v.get("value") for v in pod_of(objects, "Job", "db-add")["spec"]["containers"][0]["env"]}
    assert variables["WANTED"].split(" ") == [objects["ConfigMap", n + "-hosts"]["data"]["peers"] for n in names]
    assert variables["WANTED"].endswith(" db-p3-0.db-p3-hosts.shop.svc:8080,db-p3-1.db-p3-hosts.shop.svc:8080")
    assert settings_of(objects)["remote"]["allow"] == ["other:1", "db-*.db-*hosts.shop.svc:8080"]
    assert [v["value"] for n in names for v in pod_of(objects, name=n)["spec"]["containers"][0]["env"][1:]] == [
        "s3://b/db/partition2", "s3://b/db/partition3"]
    assert container_of(objects)["readinessProbe"]["initialDelaySeconds"] == 15  # two pods outlast the DNS cache
    single = render(ctx)
    assert ("Job", "db-add") not in single and "initialDelaySeconds" not in container_of(single)["readinessProbe"]


def sidecar_pod(ctx):
    (deployment,) = parse_yaml(ctx, pathlib.Path(ctx.source_dir, "packaging", "proxy-sidecar.yaml").read_text())
    return deployment["spec"]["template"]["spec"]


@scenario(start=False, no_asan="runs none of our programs")
def the_sidecar_example_fits_the_chart(ctx):
    objects, pod = render(ctx, tls={"issuer": "ca"}), sidecar_pod(ctx)
    (sidecar,), (volume,), (mount,) = pod["initContainers"], pod["volumes"], pod["initContainers"][0]["volumeMounts"]
    variables = {v["name"]: v.get("value") for v in sidecar["env"]}
    peers, certificate = objects["ConfigMap", "db-hosts"]["data"]["peers"], objects["Certificate", "db"]["spec"]
    urls = variables["GRIZZLY_URL"].replace("$(NAMESPACE)", "shop").split(", ")
    assert urls == ["https://" + peer for peer in peers.split(",")]
    assert {re.sub(r"https://[^.]+(.*):\d+", r"*\1", url) for url in urls} <= set(certificate["dnsNames"])
    assert volume["secret"] == {"secretName": certificate["secretName"], "items": [{"key": "ca.crt", "path": "ca.crt"}]}
    assert variables["GRIZZLY_CA_FILE"] == mount["mountPath"] + "/ca.crt"
    assert sidecar["restartPolicy"] == "Always" and sidecar["command"] == ["grizzly-proxy"] and "args" not in sidecar
    assert sidecar["securityContext"].items() >= container_of(objects)["securityContext"].items()


@scenario(replicas=0)
def the_sidecars_probes_tell_ready_from_alive(c):
    def passed():
        commands = ([word.replace("8079", str(proxy.port)) for word in sidecar[probe]["exec"]["command"]]
                    for probe in ("startupProbe", "livenessProbe"))
        return [subprocess.run(command, capture_output=True, check=False).returncode == 0 for command in commands]

    (sidecar,) = sidecar_pod(c.ctx)["initContainers"]
    with LocalProxy(c) as proxy:
        assert passed() == [True, True]
        c.stop()
        proxy.await_status("/ready", 503)
        assert passed() == [False, True]
        proxy.stop()
        assert passed() == [False, False]


@scenario(start=False, no_asan="runs none of our programs")
def a_quorum_that_depends_on_leaving_hosts_is_protected(ctx):
    hosts = {"db-0": "away", "db-1": "away", "db-2": "up", "db-3": "up", "db-4": "up"}
    members = "host\tstate\tvoting\tid\n" + "".join("%s\t%s\t1\tnode\n" % row for row in hosts.items())
    script = pathlib.Path(ctx.source_dir, "packaging/helm/grizzly/files/shrink.sh").read_text()
    done = subprocess.run(["env", "PEERS=" + ",".join(hosts), "HOSTS=3", "URLS=", "SETTINGS=", "TOKEN_FILE=",
                           "sh", "-c", "grizzly() { printf '%s'; }\n%s" % (members, script)],
                          cwd=ctx.directory, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "no voter to spare" in done.stderr, done
    assert "--no-hooks" in done.stderr


@scenario(start=False, no_asan="runs none of our programs", cases={"add": ("add", 1, 2), "remove": ("remove", 2, 1)})
def the_job_ends_although_a_timeout_hides_the_success_of(ctx, action, before, after):
    hosts = ["db-0.db-hosts.shop.svc:8080", "db-p2-0.db-p2-hosts.shop.svc:8080"]
    rows = ["%d|%s|up|2048|0\n" % row for row in enumerate(hosts, 1)]
    for name, count in ("shown", before), ("changed", after):
        pathlib.Path(ctx.directory, name).write_text("".join(rows[:count]))
    stubs = """sleep() { :; }
        grizzly() { case $* in *"SHOW PARTITIONS") cat shown ;; *) mv changed shown || kill $$; false ;; esac; }
    """
    script = pathlib.Path(chart(ctx), "files", "partitions.sh").read_text()
    subprocess.run(["env", "ACTION=" + action, "WANTED=" + " ".join(hosts[:after]), "PREVIOUS=%d" % before, "URLS=",
                    "SETTINGS=", "TOKEN_FILE=", "sh", "-c", stubs + script], cwd=ctx.directory, capture_output=True,
                   check=True)
    assert not os.path.exists(os.path.join(ctx.directory, "changed"))
