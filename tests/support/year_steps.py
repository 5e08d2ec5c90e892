"""The steps of an operator's year, and the mistakes that each can have on one host, the `victim`.

After a harmful mistake, the step requires `status` to name the cause, and then mends it. A harmless one stays.
"""
import datetime
import pathlib
import re
import shutil
import ssl

from support.service_hosts import home
from support.year_checks import (REHEARSAL, await_archived, await_cause, await_settled, await_status, make_master,
                                 response_status)
from support.year_site import edited

MISTAKES = {}  # step: the names of its mistakes


def step(*mistakes):
    """Registers a function(site, victim, mistake). The mistake is None or one of these."""
    def register(function):
        MISTAKES[function] = mistakes
        return function
    return register


def without_owner(commands):
    return edited(commands, "-o grizzly ", "")


def distribute(site, hosts, install, *names):
    for host in hosts:
        site.copy_to(host, *names)
        site.type_on(host, install)


def served_certificate(host):
    with host.client().open_socket() as connection:
        return connection.getpeercert(binary_form=True)


@step("host_skipped", "key_skipped", "wrong_owner", "name_omitted")
def renew_certificates(site, victim, mistake):
    issue, install = site.blocks("operate/tls.md", "Certificate rotation")
    files, others = ("node.pem", "node.key"), site.hosts.others(victim)

    def issue_for(hosts):
        site.type_here(edited(issue, "--renew", "--renew" + "".join(" --host " + host.name for host in hosts)))

    before = served_certificate(victim)
    issue_for(others if mistake == "name_omitted" else [])
    distribute(site, others, install, *files)
    if mistake == "key_skipped":
        distribute(site, [victim], install, "node.pem")
        await_cause(site, "file_invalid", victim.name, "node.key")
    elif mistake == "wrong_owner":
        distribute(site, [victim], without_owner(install), *files)
        await_cause(site, "file_invalid", victim.name, "etc/node.")
    elif mistake == "name_omitted":
        distribute(site, [victim], install, *files)
        await_cause(site, "certificate_name_lost", victim.name)
        issue_for(site.hosts)
        distribute(site, others, install, *files)
    if mistake != "host_skipped":
        distribute(site, [victim], install, *files)

    renewed = ssl.PEM_cert_to_DER_cert((site.setup / "node.pem").read_text())
    assert renewed != before
    for host in others if mistake == "host_skipped" else site.hosts:
        site.wait(lambda: served_certificate(host) == renewed, host.name + " to serve the new certificate")


@step()
def rotate_application_token(site, host, _):
    add, listing, revoke = (site.command("operate/security.md", "Tokens", "token " + words)
                            for words in ("add shop", "list", "revoke shop"))
    (old_name,) = re.findall(r"(?m)^shop\S*", site.type_on(host, listing))
    site.type_on(host, edited(add, "add shop", "add shop-%d" % len(site.former_tokens)))
    site.replace_token("shop", (home(host) / "shop.token").read_text().strip())
    site.application.deploy()
    site.type_on(host, edited(revoke, "revoke shop", "revoke " + old_name))


@step("wrong_owner", "token_file_skipped")
def rotate_first_token(site, victim, mistake):
    create, replace, install = site.blocks("operate/security.md", "Rotating a token")
    site.type_here(create)
    if mistake == "wrong_owner":
        distribute(site, [victim], without_owner(replace), "token")
        await_cause(site, "file_invalid", victim.name, "token")
    distribute(site, [victim], replace, "token")
    distribute(site, site.hosts.others(victim), install, "token")
    if mistake == "token_file_skipped":
        await_cause(site, "token_file_outdated", victim.name)
    distribute(site, [victim], install, "token")

    site.replace_token("first", (site.setup / "token").read_text().strip())
    for host in site.hosts:
        site.wait(lambda: response_status(host, site.tokens["first"]) == 200, host.name + " to accept the new token")


@step("host_skipped", "second_copy_skipped", "first_copy_skipped", "old_keys_dropped", "wrong_owner")
def rotate_archive_key(site, victim, mistake):
    append, install, promote = site.blocks("reference/backup-rules.md", "Encryption keys")
    others, keys = site.hosts.others(victim), site.setup / "archive.key"
    old_keys = keys.read_text().split()
    site.type_here(append)
    if mistake != "first_copy_skipped":
        distribute(site, others if mistake == "host_skipped" else site.hosts, install, keys.name)
    site.type_here(promote)
    new_key, *kept_keys = keys.read_text().split()
    assert new_key not in old_keys and kept_keys == old_keys

    if mistake == "first_copy_skipped":  # The master writes objects that the other hosts cannot read.
        make_master(site, victim)
        distribute(site, [victim], install, keys.name)
        await_cause(site, "archive_differs", victim.name, "archive.key_file")
    distribute(site, others, install, keys.name)
    if mistake == "host_skipped":
        await_cause(site, "archive_differs", victim.name, "archive.key_file")
    elif mistake == "second_copy_skipped":
        await_cause(site, "settings_differ", victim.name, "archive.key_file")
    elif mistake == "old_keys_dropped":
        (home(victim) / "setup" / keys.name).write_text(new_key + "\n")
        site.type_on(victim, install)
        await_cause(site, "settings_differ", victim.name, "archive.key_file")
    elif mistake == "wrong_owner":
        distribute(site, [victim], without_owner(install), keys.name)
        await_cause(site, "file_invalid", victim.name, keys.name)
    distribute(site, [victim], install, keys.name)


def break_settings(site, victim, path):
    text = path.read_text()
    path.write_text(text.rstrip().removesuffix("}"))
    site.type_on(victim, "! " + site.command("operate/running.md", "Changing a setting", " reload "))
    await_cause(site, "file_invalid", victim.name, path.name)
    path.write_text(text)


@step("host_skipped", "restart_skipped", "archive_omitted", "invalid_settings", "invalid_cluster_json")
def change_settings(site, victim, mistake):
    """Adds a role, which a reload applies, and changes a limit, which needs a restart."""
    install, restart = site.blocks("operate/running.md", "Changing a setting")

    def restart_host(host):
        await_settled(site, host)
        site.type_on(host, restart)
        await_settled(site, host)

    with site.editing_settings(site.directory) as settings:
        roles = settings.setdefault("roles", {})
        role, limit = "reports%d" % len(roles), 20 + len(roles)
        roles[role] = {"select": ["drill"]}
        settings["query"] = {"statements_max": limit}
    for host in site.hosts.others(victim):
        distribute(site, [host], install, "settings.json")
        restart_host(host)

    if mistake == "host_skipped":
        await_cause(site, "roles_differ", victim.name)
        await_cause(site, "settings_differ", victim.name, "query.statements_max")
    elif mistake == "archive_omitted":
        site.copy_to(victim, "settings.json")
        with site.editing_settings(home(victim)) as settings:
            del settings["archive"]
        site.type_on(victim, install)
        restart_host(victim)
        await_cause(site, "archive_differs", victim.name, "archive.url")
        make_master(site, victim)
        site.application.await_write()
        site.type_on(site.hosts.others(victim)[0], "! " + site.command(*REHEARSAL, " verify "))
    elif mistake == "invalid_settings":
        break_settings(site, victim, home(victim) / "etc" / "settings.json")
    elif mistake == "invalid_cluster_json":
        break_settings(site, victim, pathlib.Path(victim.data_dir, "cluster.json"))
    distribute(site, [victim], install, "settings.json")
    if mistake == "restart_skipped":
        await_cause(site, "restart_pending", victim.name, "query.statements_max")
    elif mistake == "archive_omitted":
        await_cause(site, "restart_pending", victim.name, "archive.url")
        await_cause(site, "archive_differs", victim.name, "archive.url")
    restart_host(victim)

    add_token = site.command("operate/roles.md", "Rights on tables", " token add ")
    add_token = edited(add_token, "dashboard --role reports", "%s --role %s" % (role, role))
    site.tokens[role] = site.type_on(victim, add_token).strip()
    for host in site.hosts:
        host.ok(statements=[{"sql": "SELECT 1"}] * limit)
        host.query(statements=[{"sql": "SELECT 1"}] * (limit + 1)).must_fail(413, "TOO_LARGE")


@step("start_skipped")
def replace_disk(site, victim, mistake):
    stop, start = site.blocks("recover/recovery-disks.md", "Replacing a disk")
    site.type_on(victim, stop)
    shutil.rmtree(victim.data_dir)
    pathlib.Path(victim.data_dir, "lost+found").mkdir(0o700, parents=True)
    site.application.await_write()
    if mistake:
        await_cause(site, "host_away", victim.name)
    site.type_on(victim, start)
    site.hosts.wait_voters(*site.hosts)


@step("host_skipped", "restart_skipped")
def upgrade(site, victim, mistake):
    restart = site.command("operate/upgrading.md", "Rolling upgrade", " restart all ")

    def upgrade_host(host):
        site.install_programs(host, site.ctx.build_dir)
        site.type_on(host, restart)
        await_settled(site, host)

    last = victim if mistake else site.hosts.master()
    for host in site.hosts.others(last):
        upgrade_host(host)
    if mistake == "restart_skipped":
        site.install_programs(victim, site.ctx.build_dir)
    if mistake:
        await_cause(site, "versions_differ", victim.name, "runs version", among=site.hosts.others(victim))
    for host in site.hosts.others(last):
        await_status(site, host, lambda entries: {entry["code"] for entry in entries} == {"versions_differ"},
                     "only that the versions differ")
    upgrade_host(last)


@step()
def undo_delete(site, host, _):
    fetch, load = site.blocks("operate/restore.md", "Undoing a DELETE")
    application = site.application
    with application.paused:
        kept = list(application.acknowledged)
        moment = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        host.ok("DELETE FROM drill")
    application.await_write()
    with application.paused:
        await_archived(site)
        site.type_on(host, "T=%s\n%s%s" % (moment, fetch, load))
        application.acknowledged = kept
    for path in home(host).glob("*.db*"):
        path.unlink()
