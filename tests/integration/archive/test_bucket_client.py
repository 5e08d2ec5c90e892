"""The S3 client: its messages, its retries, and its sources of credentials."""
import concurrent.futures
import json
import os
import subprocess

from support import certs
from support.buckets import Archive, insert
from support.harness import scenario
from support.s3_mock import KEY_ID, SECRET, Refusal, S3Mock, write_credentials

KEYS = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}


def list_archive(ctx, s3, variables, url=None, **archive):
    path = os.path.join(ctx.directory, "settings-%d.json" % s3.port)
    with open(path, "w") as f:
        json.dump({"archive": {"endpoint": s3.endpoint, **archive}}, f)
    return subprocess.run([os.path.join(ctx.build_dir, "grizzly-supervisor"), "archive", "list", "--json", "--from",
                           url or s3.url("shop"), "--settings", path], env={**ctx.environment(), **variables},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)


def check_works(done):
    assert (done.returncode, done.stderr) == (0, "")
    assert json.loads(done.stdout) == {"clusters": []}


def check_fails(done, *parts):
    assert done.returncode in (1, 2) and "Sanitizer" not in done.stderr, done
    assert all(part in done.stderr for part in parts), (parts, done.stderr)
    assert SECRET not in done.stdout + done.stderr and "\x1b" not in done.stderr, done


def write_token(ctx, token):
    path = os.path.join(ctx.directory, "role-token")
    with open(path + ".new", "w") as f:
        f.write(token + "\n")
    os.replace(path + ".new", path)
    return path


def web_identity(ctx, s3):
    return {"AWS_WEB_IDENTITY_TOKEN_FILE": write_token(ctx, s3.role_token), "AWS_ENDPOINT_URL_STS": s3.endpoint,
            "AWS_ROLE_ARN": "arn:aws:iam::1:role/test"}


@scenario(start=False)
def each_failure_names_its_cause(ctx):
    s3 = S3Mock(ctx)
    check_fails(list_archive(ctx, s3, {}), "no credentials", "archive.credentials_file")
    check_fails(list_archive(ctx, s3, {"AWS_ACCESS_KEY_ID": KEY_ID}), "AWS_SECRET_ACCESS_KEY")
    check_fails(list_archive(ctx, s3, KEYS, credentials_file="/missing"), "/missing", "No such file")
    assert s3.requests == []
    check_fails(list_archive(ctx, s3, KEYS, url="s3://other/shop"), "s3://other/shop", "404 NoSuchBucket")
    check_fails(list_archive(ctx, s3, {**KEYS, "AWS_ACCESS_KEY_ID": "x"}), "credentials", "403 InvalidAccessKeyId")
    check_fails(list_archive(ctx, s3, {**KEYS, "AWS_SECRET_ACCESS_KEY": "x"}), "credentials", "SignatureDoesNotMatch")
    check_fails(list_archive(ctx, s3, {**KEYS, "AWS_REGION": "eu-west-1"}), "region us-east-1")
    check_works(list_archive(ctx, s3, {**KEYS, "AWS_REGION": "eu-west-1"}, region="us-east-1"))

    elsewhere = S3Mock(ctx)
    moved = {"Location": elsewhere.endpoint, "x-amz-bucket-region": "eu-north-1"}
    for fault, part in ((Refusal(307, "TemporaryRedirect", headers=moved), "region eu-north-1"),
                        (Refusal(403, "AccessDenied", "You sent " + SECRET), "403 AccessDenied"),
                        (Refusal(400, "Odd", "one\n\tline"), "one??line"),
                        (Refusal(400, "Odd", "one\n\x1b[2Jline"), "(HTTP 400 Odd)"),  # XML does not allow ESC.
                        (b"<html>Welcome</html>", "not an S3 listing"),
                        (b" " * (9 << 20), "larger than")):
        s3.fail(fault)
        check_fails(list_archive(ctx, s3, KEYS), part)
        s3.heal()
    assert elsewhere.requests == []

    secure = S3Mock(ctx, certs=certs.make_certs(ctx, os.path.join(ctx.directory, "certs")))
    check_fails(list_archive(ctx, secure, KEYS), "certificate", "archive.ca_file")
    check_works(list_archive(ctx, secure, {}, **secure.settings("shop")))


@scenario(start=False)
def retries_are_bounded(ctx):
    flaky, failing, absent = S3Mock(ctx), S3Mock(ctx), S3Mock(ctx, address="127.0.0.3")
    for fault in (503, 409, 429, 403, "cut", "drop"):
        flaky.fail(fault, times=1)
    failing.fail(503)
    skewed = S3Mock(ctx)
    skewed.clock_offset_s = 3600
    absent.close()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda s3: list_archive(ctx, s3, KEYS), (flaky, failing, absent, skewed)))
    check_works(results[0])
    check_fails(results[1], "503 SlowDown")
    assert failing.counts == {"LIST": 8}
    check_fails(results[2], absent.endpoint, "unreachable")
    check_fails(results[3], "clock", "RequestTimeTooSkewed")


@scenario(start=False, timeout_s=120)
def a_restore_outlasts_a_fault_of_a_store_that_has_answered(ctx):
    s3 = S3Mock(ctx)
    archive = Archive(ctx, s3)
    c = archive.started()
    lsn = insert(c, 1)
    c.stop()
    s3.fail(503, kind="GET", key="/log/%020d-" % lsn, times=8)
    assert archive.rows() == [1]


@scenario(start=False)
def the_variables_of_other_clients_are_not_ignored_silently(ctx):
    """check-config sends no request."""
    variables = {"AWS_ENDPOINT_URL_S3": "http://127.0.0.1:1", "AWS_DEFAULT_REGION": "eu-west-1"}
    for settings in ({}, {"endpoint": "http://{bucket}.localhost:1", "region": "eu-west-1"}):
        c = ctx.cluster(replicas=0, settings={"archive": {"url": "s3://bucket/shop", **settings}})
        c.environment = lambda: {**ctx.environment(), **KEYS, **variables}
        done = c.command("check-config")
        assert done.returncode == (0 if settings else 2), done
        assert [name in done.stderr for name in variables] == [not settings] * 2, done


@scenario(start=False)
def an_endpoint_in_a_variable_stops_a_new_cluster_and_the_archive_of_an_old_one(ctx):
    """There are no credentials, so no request can be sent."""
    def environment():
        plain = {name: value for name, value in ctx.environment().items() if not name.startswith("AWS_")}
        return {**plain, **variables}

    variables, words = {"AWS_ENDPOINT_URL": "http://127.0.0.1:1"}, "AWS_ENDPOINT_URL does not select the store"
    new = ctx.cluster(replicas=0, settings={"archive": {"url": "s3://bucket/shop"}})
    old = ctx.cluster(replicas=0)
    new.environment = old.environment = environment
    check_fails(new.command("run"), words)
    old.start().stop()
    old.config["archive"] = new.config["archive"]
    old.write_config()
    old.start().ok("CREATE TABLE t(n)")
    old.wait(lambda: words in str(old.status()["problems"]), 20, "the problem")
    variables.clear()
    check_fails(old.command("restart", "all"), "nothing is restarted", words)


@scenario(start=False)
def roles_are_used_only_without_a_key(ctx):
    s3 = S3Mock(ctx)
    sts, container = web_identity(ctx, s3), {"AWS_CONTAINER_CREDENTIALS_FULL_URI": s3.endpoint + "/credentials"}
    from_file = {**container, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": sts["AWS_WEB_IDENTITY_TOKEN_FILE"]}
    check_works(list_archive(ctx, s3, {**KEYS, **sts, **from_file}))
    assert s3.counts["ROLE"] == 0
    s3.fail(503, kind="ROLE", times=1)
    for variables in (sts, {**sts, "AWS_ENDPOINT_URL_STS": "", "AWS_ENDPOINT_URL": s3.endpoint}, from_file,
                      {**container, "AWS_CONTAINER_AUTHORIZATION_TOKEN": s3.role_token}):
        check_works(list_archive(ctx, s3, variables))
    assert s3.counts["ROLE"] == 5
    check_fails(list_archive(ctx, s3, {**sts, "AWS_ROLE_ARN": ""}), "AWS_ROLE_ARN")
    write_token(ctx, SECRET)  # the mock repeats a wrong token in its error
    check_fails(list_archive(ctx, s3, sts), "AWS_WEB_IDENTITY_TOKEN_FILE", "InvalidIdentityToken")
    check_fails(list_archive(ctx, s3, from_file), "AWS_CONTAINER_CREDENTIALS_FULL_URI", "InvalidIdentityToken")


def write_and_archive(c, s3):
    lsn = c.ok("CREATE TABLE IF NOT EXISTS t(n); INSERT INTO t VALUES (1)")["lsn"]
    c.wait(lambda: s3.names("/log/%020d-" % lsn), 10, "the log object")


def check_logs_lack(ctx, secrets):
    for path in ctx.logs():
        with open(path, errors="replace") as f:
            text = f.read()
        assert not [secret for secret in secrets if secret and secret in text], path


@scenario(start=False)
def a_node_reads_a_replaced_credentials_file(ctx):
    s3 = S3Mock(ctx)
    c = ctx.cluster(replicas=0, settings={"archive": s3.settings("shop", interval_ms=50)}).start()
    write_and_archive(c, s3)
    write_credentials(s3.credentials_file, "NEWKEY", "another-made-up-secret")
    s3.keys = {"NEWKEY": ("another-made-up-secret", None)}
    write_and_archive(c, s3)
    check_logs_lack(ctx, [SECRET, "another-made-up-secret"])


@scenario(start=False)
def a_node_renews_its_role_before_it_expires(ctx):
    """The mock accepts expired keys, so no 403 causes the renewals."""
    s3 = S3Mock(ctx)
    s3.role_lifetime_s = 2
    archive = {"url": s3.url("shop"), "endpoint": s3.endpoint, "interval_ms": 50}
    c = ctx.cluster(replicas=0, settings={"archive": archive})
    variables = {**ctx.environment(), **web_identity(ctx, s3)}
    c.environment = lambda: variables
    c.start()
    c.wait(lambda: s3.names(".proved"), 20, "the first backup")
    s3.role_token = "the-platform-replaced-the-token"
    write_token(ctx, s3.role_token)
    known = len(s3.keys)
    c.wait(lambda: write_and_archive(c, s3) or len(s3.keys) >= known + 2, 20, "two renewals")
    check_logs_lack(ctx, [s3.role_token, *(value for pair in s3.keys.values() for value in pair)])
