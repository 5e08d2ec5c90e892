"""scripts/make-setup.sh keeps keys and secrets, and lets no name or URL become more than text."""
import json
import os
import pathlib
import re
import shutil
import subprocess

from support.certs import openssl
from support.harness import scenario

NO_PROGRAM = "runs none of our programs"
PEERS = ("--peers", "db-1.example.org,db-2.example.org,db-3.example.org")
SECRET, OTHER_SECRET = "made/up+secret", "secret-of-another-account"
BUCKET = ("--bucket", "s3://backups/shop", "--credentials", "aws")
KEYS = ("certs/ca.key", "host/ca.pem", "host/token", "host/archive.key")


def run_script(ctx, *options, code=0, directory="shop", script=None):
    pathlib.Path(ctx.directory, "aws").write_bytes(
        b"\xef\xbb\xbf[other]\r\naws_secret_access_key = %s\r\n[default]\r\naws_access_key_id=ID\r\n"
        b"aws_secret_access_key = %s" % (OTHER_SECRET.encode(), SECRET.encode()))
    words = [script] if script else [os.path.join(ctx.source_dir, "scripts", "make-setup.sh"), "--no-package"]
    done = subprocess.run([*words, *options, directory], cwd=ctx.directory, env=ctx.environment(), umask=0,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def files(ctx, directory="shop"):
    top = pathlib.Path(ctx.directory, directory)
    return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}


def names(ctx):
    text = openssl("x509", "-in", os.path.join(ctx.directory, "shop/host/node.pem"), "-noout", "-ext", "subjectAltName")
    return {name.strip() for name in text.splitlines()[1].split(",")}


def archive_settings(ctx):
    done = subprocess.run(["grizzly-supervisor", "check-config", "--settings", "shop/host/settings.json"], text=True,
                          cwd=ctx.directory, env=dict(ctx.environment(), GRIZZLY_SET_ARCHIVE_KEY_FILE="",
                                                      GRIZZLY_SET_HTTP_PORT=str(ctx.cluster().port)),
                          capture_output=True, check=True)
    return json.loads(done.stdout)["archive"]


@scenario(start=False, no_asan=NO_PROGRAM)
def secrets_are_private_and_stay_the_same(ctx):
    directory = "a shop's $(files) [*]"
    output = run_script(ctx, *PEERS, *BUCKET, directory=directory)
    first = files(ctx, directory)
    assert {name for name in first if name.startswith("host/")} == {"host/" + name for name in (
        "archive.key", "ca.pem", "install.sh", "node.key", "node.pem", "peers", "s3-credentials", "settings.json",
        "token")}
    top = pathlib.Path(ctx.directory, directory)
    assert not [path for path in (top, *top.rglob("*")) if path.stat().st_mode & 0o077]
    assert first["host/s3-credentials"].decode() == (
        "[default]\naws_access_key_id=ID\naws_secret_access_key = %s\n" % SECRET)
    assert not [secret for secret in (SECRET, first["host/token"].decode().strip(),
                                      first["host/archive.key"].decode().strip()) if secret in output]

    for options in (*PEERS, *BUCKET), ():
        assert "wrote" not in run_script(ctx, *options, directory=directory)
        assert files(ctx, directory) == first
    run_script(ctx, "--renew", directory=directory)
    renewed = files(ctx, directory)
    assert renewed["host/node.pem"] != first["host/node.pem"] and all(renewed[key] == first[key] for key in KEYS)

    for path in top.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    run_script(ctx, directory=directory)
    assert not [path for path in (top / "certs", *top.glob("host/*")) if path.stat().st_mode & 0o077]
    assert (top / "host/install.sh").stat().st_mode & 0o100

    shutil.rmtree(top / "certs")
    assert "would trust no new CA" in run_script(ctx, "--renew", code=1, directory=directory)
    assert files(ctx, directory)["host/ca.pem"] == first["host/ca.pem"]


@scenario(start=False, no_asan=NO_PROGRAM)
def credentials_are_taken_as_the_nodes_read_them(ctx):
    path = pathlib.Path(ctx.directory, "mine")
    plain = "[default]\nAWS_ACCESS_KEY_ID = ID\naws_secret_access_key = %s\naws_session_token = a#b==\n" % SECRET
    commented = plain + "#[other]\n# aws_secret_access_key = %s\n" % OTHER_SECRET
    for content in commented.encode(), plain.replace("\n", "\r").encode(), plain.encode("utf-16"):
        path.write_bytes(content)
        run_script(ctx, *PEERS, *BUCKET, "--credentials", "mine")
        assert files(ctx)["host/s3-credentials"].decode() == plain
    for value in '"%s"', "'%s'", "%s # new", "\u00a0%s", "\u201c%s\u201d":
        path.write_bytes(plain.replace(SECRET, value % SECRET).encode())
        output = run_script(ctx, "--credentials", "mine", code=2)
        assert "quotes, a comment" in output and SECRET not in output


@scenario(start=False, no_asan=NO_PROGRAM)
def the_certificate_has_every_host_and_loses_none(ctx):
    run_script(ctx, "--peers=DB.10.0.0.5.example.org:9000,10.0.0.2,[fd00::3]:9000", "--host", "*.shop.example.org")
    first = names(ctx)
    assert first >= {"DNS:db.10.0.0.5.example.org", "IP Address:10.0.0.2", "IP Address:FD00:0:0:0:0:0:0:3",
                     "DNS:*.shop.example.org"}
    before = files(ctx)
    assert "not valid for db-1.example.org: add --renew" in run_script(ctx, *PEERS, code=1)
    assert files(ctx) == before
    run_script(ctx, *PEERS, "--renew")
    assert names(ctx) == first | {"DNS:db-%d.example.org" % n for n in (1, 2, 3)}
    assert "within 14 days" in run_script(ctx, "--renew", "--days", "3")


@scenario(start=False, no_asan=NO_PROGRAM)
def bad_values_write_nothing(ctx):
    tails = ("$(id)", "`id`", '"', "'", "\\", " --insecure", "\nx", ";x", "%h", "|", "&", "\u00e9")
    bad = [("--peers", "a,b,c" + tail) for tail in tails] + [("--bucket", "s3://b/p" + tail) for tail in tails]
    bad += [("--endpoint", "https://s3" + tail) for tail in tails] + [("--region", "eu" + tail) for tail in tails]
    bad += [("--host", "lb" + tail) for tail in tails]
    bad += [("--instance", name) for name in ("", "proxy", "-a", "a.b", "../a", "a@b", "a" * 33, "a b", "\u00e9")]
    bad += [("--peers", peers) for peers in (
        "", ",", "a,,b", "a,b,", "a,b,A:9000", "a,b,-c", "a,b,10.0.0.256", "a,b,c:0", "a,b,c:65535", "a,b,*.c",
        "a,b,https://c", ",".join(map("h{}".format, range(32))))]
    bad += [("--bucket", "https://b/p"), ("--bucket", "s3://B/p"), ("--bucket", "s3://b/../p"), ("--days", "0"),
            ("--credentials", SECRET), ("--credentials", "/dev/null"), ("--endpoint", "https://id:%s@s3" % SECRET)]
    for option in bad:
        output = run_script(ctx, *PEERS, *BUCKET, *option, code=2)
        assert option[0] in output and SECRET not in output
    assert "need --bucket" in run_script(ctx, *PEERS, "--credentials", "aws", code=2)
    assert "--peers is missing" in run_script(ctx, code=2)
    assert not os.path.exists(os.path.join(ctx.directory, "shop"))


@scenario(start=False, no_asan=NO_PROGRAM)
def an_instance_gets_its_own_ports_keys_and_prefix(ctx):
    def written(instance, name, directory="shop"):
        return files(ctx, directory)["host-%s/%s" % (instance, name)].decode().strip()

    run_script(ctx, *PEERS, *BUCKET)
    first = files(ctx)
    output = run_script(ctx, *PEERS, *BUCKET, "--instance", "blog")
    assert "https://db-1.example.org:12880," in output and "s3://backups/shop-blog\n" in output
    assert files(ctx).items() >= first.items()
    for key in "ca.pem", "token", "archive.key":
        assert written("blog", key) not in first["host/" + key].decode()
    assert json.loads(written("blog", "settings.json"))["archive"] == {
        "url": "s3://backups/shop-blog", "key_file": "/etc/grizzly-blog/archive.key",
        "credentials_file": "/etc/grizzly-blog/s3-credentials"}
    for options in (*PEERS, *BUCKET), (), ("--bucket", "s3://backups/shop-blog"):
        assert "wrote" not in run_script(ctx, *options, "--instance=blog")

    # This name alone would give the port of blog.
    run_script(ctx, "--peers", "a,fd00::2", "--bucket", "s3://backups/", "--instance", "app41", directory="other")
    assert written("app41", "peers", "other") == "a:13280,[fd00::2]:13280"
    assert '"s3://backups/app41"' in written("app41", "settings.json", "other")

    for peers in "db-1.example.org,db-2.example.org:8480", "db-1.example.org,db-2.example.org":
        run_script(ctx, "--peers", peers, "--instance", "blog")
        assert written("blog", "peers") == "db-1.example.org:8480,db-2.example.org:8480"
    assert "same port on every host" in run_script(ctx, "--peers", "a:9000,b:9400", "--instance", "blog", code=2)


@scenario(start=False)
def a_bucket_is_added_and_moved_in_edited_settings(ctx):
    path = pathlib.Path(ctx.directory, "shop/host/settings.json")
    assert "no backups" in run_script(ctx, *PEERS)
    assert "host/archive.key" not in files(ctx) and archive_settings(ctx)["url"] == ""
    path.write_text(path.read_text().replace("5000", '4000, // mine\n\t"feed": {"sinks": [\n\t\t{"name": "a",\n'
                                                     '\t\t"url": "https://a.example.org/"}]}'))
    run_script(ctx, *BUCKET)
    run_script(ctx, "--bucket", "s3://backups/moved", "--endpoint", "https://{bucket}.s3.example.org")
    run_script(ctx, "--region", "eu-1")
    archive = archive_settings(ctx)
    assert [archive[key] for key in ("url", "endpoint", "region", "credentials_file")] == [
        "s3://backups/moved", "https://{bucket}.s3.example.org", "eu-1", "/etc/grizzly/s3-credentials"]
    assert "// mine" in path.read_text() and "https://a.example.org/" in path.read_text()
    assert len(files(ctx)["host/archive.key"]) == 65


@scenario(start=False)
def settings_of_any_layout_are_edited(ctx):
    path = pathlib.Path(ctx.directory, "shop/host/settings.json")
    run_script(ctx, *PEERS, *BUCKET)
    key = '"key_file": "/etc/grizzly/archive.key"'
    for text in ('{"archive":{"url":"s3://backups/shop"}}', '{\n"archive.url": "s3://backups/shop"\n}', "{}",
                 '{\n// "url": "s3://backups/other", "eu-1" {\n"archive": { %s, "url": "s3://backups/shop" }\n}' % key,
                 '{\n"archive": {\n%s, "url" :\n"s3://backups/shop",\n}\n}' % key, '{\n"archive": {\n}\n}',
                 '\ufeff/* "archive": {} **/\r\n{\r\n\t"drain_ms": 1\r\n}\r\n// caf\u00e9',
                 '{"feed": {"sinks": [{"name": "archive", "url": "https://a.example.org/*\\"}"}]}}'):
        path.write_bytes(text.encode())
        run_script(ctx, "--bucket", "s3://backups/other", "--region", "eu-1")
        archive = archive_settings(ctx)
        assert (archive["url"], archive["region"]) == ("s3://backups/other", "eu-1"), text
        assert path.read_text().count(key) == 1

    for content, words in (("{}".encode("utf-16"), "UTF-8"), (b"", "not a JSON"), (b"```\n{}\n```", "not a JSON"),
                           (b'{"drain_ms": 1', "not a JSON"), (b"{}}", "too many"), (b'{"archive": 1}', "an object"),
                           (b'{"archive": {"url": []}}', "not a string")):
        path.write_bytes(content)
        before = files(ctx)
        assert words in run_script(ctx, "--renew", "--bucket", "s3://backups/other", code=1)
        assert files(ctx) == before


@scenario(start=False, no_asan=NO_PROGRAM)
def no_key_is_replaced(ctx):
    host = pathlib.Path(ctx.directory, "shop/host")
    run_script(ctx, *PEERS, *BUCKET)
    for name in "token", "archive.key":
        (host / name).rename(host / "away")
        before = files(ctx)
        assert name + " is missing: restore it" in run_script(ctx, "--renew", code=1)
        assert files(ctx) == before
        (host / "away").rename(host / name)

    (host / "archive.key").rename(host / "backups.key")
    (host / "settings.json").write_text((host / "settings.json").read_text().replace("archive.key", "backups.key"))
    run_script(ctx, "--bucket", "s3://backups/moved")
    assert json.loads((host / "settings.json").read_text())["archive"]["key_file"] == "/etc/grizzly/backups.key"
    assert not (host / "archive.key").exists()


@scenario(start=False, no_asan=NO_PROGRAM)
def files_of_another_ca_stay_and_its_key_reaches_no_host(ctx):
    run_script(ctx, *PEERS, directory="theirs")
    theirs, certs = files(ctx, "theirs/certs"), pathlib.Path(ctx.directory, "shop/certs")
    certs.mkdir(parents=True)
    for name in "node.key", "node.pem":
        (certs / name).write_bytes(theirs[name])
        before = files(ctx)
        assert "from your CA" in run_script(ctx, *PEERS, code=1)
        assert files(ctx) == before
    (certs / "ca.pem").write_bytes(theirs["ca.pem"] + theirs["ca.key"])
    assert "has a private key" in run_script(ctx, *PEERS, code=1)
    assert not files(ctx, "shop/host")
    (certs / "ca.pem").write_bytes(theirs["ca.pem"])
    run_script(ctx, *PEERS)
    assert "leave out --renew" in run_script(ctx, "--renew", code=1)
    assert all(files(ctx)["host/" + name] == theirs[name] for name in ("ca.pem", "node.pem", "node.key"))


@scenario(start=False)
def files_that_do_not_belong_together_are_refused(ctx):
    def check_config(certs):
        variables = {"GRIZZLY_SET_TLS_%s_FILE" % key: str(certs / name)
                     for key, name in (("CA", "ca.pem"), ("CERT", "node.pem"), ("KEY", "node.key"))}
        return subprocess.run(["grizzly-supervisor", "check-config", "--settings", "shop/host/settings.json"],
                              env=dict(ctx.environment(), GRIZZLY_SET_HTTP_PORT=str(ctx.cluster().port), **variables),
                              cwd=ctx.directory, capture_output=True, check=False).returncode

    for directory in "shop", "other":
        run_script(ctx, *PEERS, directory=directory)
    certs, before = pathlib.Path(ctx.directory, "shop/certs"), files(ctx, "shop/host")
    (certs / "ca.key").unlink()
    assert check_config(certs) == 0
    for name, words in ("node.key", "is not the key of"), ("ca.pem", "is not signed by"):
        shutil.copy(os.path.join(ctx.directory, "other/certs", name), certs)
        assert check_config(certs) == 2
        assert words in run_script(ctx, code=1) and files(ctx, "shop/host") == before
        (certs / name).write_bytes(before[name])


@scenario(start=False, no_asan=NO_PROGRAM)
def a_certificate_ends_with_its_ca(ctx):
    def end_of(name):
        return openssl("x509", "-in", str(certs / name), "-noout", "-enddate")

    def sign_ca(days):
        openssl("x509", "-in", str(certs / "ca.pem"), "-signkey", str(certs / "ca.key"), "-days", days,
                "-out", str(certs / "short.pem"))
        (certs / "short.pem").replace(certs / "ca.pem")

    certs = pathlib.Path(ctx.directory, "shop/certs")
    assert "with their CA" in run_script(ctx, *PEERS, "--days", "36500")
    assert end_of("node.pem") == end_of("ca.pem")
    assert "with their CA" not in run_script(ctx, "--renew")
    sign_ca("1")
    assert "with their CA" in run_script(ctx, "--renew")
    assert end_of("node.pem") == end_of("ca.pem")
    sign_ca("0")
    before = files(ctx)
    assert "has expired" in run_script(ctx, "--renew", code=1) and files(ctx) == before


@scenario(start=False, no_asan=NO_PROGRAM)
def days_without_a_new_certificate_are_refused(ctx):
    run_script(ctx, *PEERS, "--days", "30")
    assert "add --renew" in run_script(ctx, "--days", "30", code=2)
    script = os.path.join(ctx.source_dir, "scripts", "make-certs.sh")
    assert "add --renew" in run_script(ctx, "--days", "30", code=2, directory="shop/certs", script=script)
    run_script(ctx, "--days", "30", "--for", "10.0.0.1", directory="shop/certs", script=script)


@scenario(start=False, no_asan=NO_PROGRAM)
def days_with_a_leading_zero_are_decimal(ctx):
    run_script(ctx, *PEERS, "--days", "090")
    openssl("x509", "-in", os.path.join(ctx.directory, "shop/host/node.pem"), "-checkend", str(89 * 86400))


def build_package(ctx, name, version):
    control = pathlib.Path(ctx.directory, name + version, "DEBIAN/control")
    control.parent.mkdir(parents=True)
    control.parent.chmod(0o755)
    control.write_text("Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: nobody\nDescription: empty\n" % (
        name, version))
    subprocess.run(["dpkg-deb", "--build", control.parent.parent, ctx.directory], capture_output=True, check=True)
    return "%s_%s_all.deb" % (name, version)


@scenario(start=False, no_asan=NO_PROGRAM)
def the_installed_script_takes_the_newest_package_once(ctx):
    def packages():
        return [name.removeprefix("host/") for name in files(ctx) if name.endswith(".deb")]

    if not shutil.which("dpkg-deb"):
        ctx.skip("needs dpkg-deb")
    scripts = pathlib.Path(ctx.directory, "share/scripts")
    scripts.mkdir(parents=True)
    for name in ("cert-names.sh", "install-host.sh", "lib.sh", "make-certs.sh", "make-setup.sh"):
        shutil.copy(os.path.join(ctx.source_dir, "scripts", name), scripts)
    script = scripts / "make-setup.sh"
    build_package(ctx, "grizzly", "90.9.0-1")
    newest = build_package(ctx, "grizzly", "90.10.0-1")
    run_script(ctx, *PEERS, script=script)
    assert packages() == [newest]

    upgrade = build_package(ctx, "grizzly", "91.0.0-1")
    run_script(ctx, "--renew", script=script)
    assert packages() == [newest]
    run_script(ctx, *PEERS, "--instance", "blog", script=script)
    assert "host-blog/" + newest in files(ctx)
    shutil.rmtree(os.path.join(ctx.directory, "shop/host-blog"))
    run_script(ctx, "--package", upgrade, script=script)
    other = build_package(ctx, "bear", "1")
    assert "not the package grizzly" in run_script(ctx, "--package", other, code=1, script=script)
    cut = pathlib.Path(ctx.directory, build_package(ctx, "grizzly", "92.0.0-1"))
    cut.write_bytes(cut.read_bytes()[:-40])
    assert "is damaged" in run_script(ctx, "--package", cut.name, code=1, script=script)
    assert packages() == [upgrade]


@scenario(start=False, no_asan=NO_PROGRAM)
def the_guides_secrets_stay_out_of_an_images_build(ctx):
    ignored = pathlib.Path(ctx.source_dir, "packaging/Dockerfile.dockerignore").read_text().split()
    guide = pathlib.Path(ctx.source_dir, "docs/start/production.md").read_text()
    assert set(re.search(r"--credentials (\S+) (\S+)\n", guide).groups()) <= set(ignored)
