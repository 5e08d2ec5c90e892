"""scripts/make-certs.sh never leaves a name out of a certificate silently."""
import os
import pathlib
import subprocess

from support.certs import openssl
from support.harness import scenario

NAMES = ("--host", "db-1.example.org", "--host", "*.db.example.org", "--host", "10.1.2.3", "--host", "fd00::1")


def run_script(ctx, *options, code=0):
    """Returns the warnings and errors."""
    done = subprocess.run([os.path.join(ctx.source_dir, "scripts", "make-certs.sh"), *options, "certs"],
                          cwd=ctx.directory, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stderr
    return done.stderr.splitlines()


def describe(ctx, *options):
    return {path: openssl("x509", "-in", path, "-noout", *options)
            for path in pathlib.Path(ctx.directory).rglob("node.pem")}


@scenario(start=False, no_asan="runs none of our programs", long=True)
def a_renewal_keeps_the_names_of_each_certificate(ctx):
    assert run_script(ctx, *NAMES, "--for", "10.0.0.1") == []
    names = describe(ctx, "-ext", "subjectAltName")
    assert len(set(names.values())) == 2
    for options in (), ("--for", "10.0.0.1"):
        serials = describe(ctx, "-serial")
        assert run_script(ctx, "--renew", *options) == []
        assert describe(ctx, "-ext", "subjectAltName") == names
        assert not serials.items() & describe(ctx, "-serial").items()


@scenario(start=False, no_asan="runs none of our programs")
def a_missing_name_gets_a_warning(ctx):
    warning, = run_script(ctx, "--renew", *NAMES)
    assert "has no CA" in warning
    warning, = run_script(ctx, *NAMES, "--host", "a.db.example.org", "--host", "dr-1.example.org")
    assert "not valid for dr-1.example.org" in warning
    warning, = run_script(ctx, "--renew", *NAMES[2:], "--host", "dr-1.example.org")
    assert "no longer valid for db-1.example.org" in warning
    pathlib.Path(ctx.directory, "certs", "node.pem").write_text("damaged")
    assert "give each with --host" in run_script(ctx, "--renew", code=1)[-1]


@scenario(start=False, no_asan="runs none of our programs")
def the_key_of_a_ca_that_has_signed_is_never_replaced(ctx):
    certs = pathlib.Path(ctx.directory, "certs")
    certs.mkdir()
    (certs / "ca.key").write_text("left by an interrupted first run")
    assert run_script(ctx) == []
    key = (certs / "ca.key").read_text()
    (certs / "ca.pem").unlink()
    for options in (), ("--renew",):
        assert "ca.pem is missing" in run_script(ctx, *options, code=1)[-1]
    assert (certs / "ca.key").read_text() == key
