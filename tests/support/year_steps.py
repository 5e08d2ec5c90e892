"""The steps of an operator's year, and the mistakes that each can have on one host, the `victim`.

Most mistakes stay, and pile up (year_mistakes.py). A step first mends those with which the manual would not begin it.
"""
import datetime
import pathlib
import re
import shutil
import ssl

from support.service_hosts import (copy_setup, home, install_on_all, mount_empty_disk, start_service, try_on,
                                   try_start_service, type_on)
from support.year_checks import REHEARSAL, await_archived, await_cause, await_status, make_master, response_status
from support.year_mistakes import FILES, KINDS, install, leave, mend
from support.year_site import edited

MISTAKES = {}  # step: the names of its mistakes


def step(*mistakes):
    """Registers a function(site, victim, mistake). The mistake is None or one of these."""
    def register(function):
        MISTAKES[function] = mistakes
        return function
    return register


def served_certificate(host):
    with host.client().open_socket() as connection:
        return connection.getpeercert(binary_form=True)


@step("host_skipped", "key_not_copied", "key_skipped", "wrong_owner", "name_omitted")
def renew_certificates(site, victim, mistake):
    issue, commands = site.blocks("operate/tls.md", "Certificate rotation")
    if mistake == "name_omitted":
        mend(site, *FILES, host=victim)
    before = served_certificate(victim)
    site.type_here(issue)
    renewed = ssl.PEM_cert_to_DER_cert((site.setup / "node.pem").read_text())
    assert renewed != before

    if mistake == "key_not_copied":
        old_key = (home(victim) / "etc/node.key").read_text()
        (copy_setup(victim) / "node.key").write_text(old_key)
        assert "host/node.key" in try_on(victim, "! " + commands).stderr
    elif mistake == "key_skipped":
        site.install_by_hand(victim, "node.pem")
        leave(site, "certificate", victim, ("file_invalid", "node.key"))
    elif mistake == "wrong_owner":
        site.install_by_hand(victim, "node.*", with_owner=False)
        leave(site, "certificate", victim, ("file_invalid", "etc/node."))
    elif mistake == "name_omitted":
        names = " ".join("--host " + host.name for host in site.hosts.others(victim))
        site.type_here("cp -r shop/certs own; scripts/make-certs.sh --renew %s own" % names)
        site.type_here("cp own/node.* %s/host; rm -r own" % home(victim))
        type_on(victim, commands)
        leave(site, "certificate", victim, ("certificate_name_lost", ""))
    hosts = site.hosts.others(victim) if mistake else site.hosts.all
    install(site, *hosts, commands=commands)
    for host in hosts:
        site.wait(lambda: served_certificate(host) == renewed, host.name + " to serve the new certificate")


def revoke_token(site, host, name):
    """The command fails if a firewall keeps it from asking a node, but the revocation stands."""
    revoke = site.command("operate/security.md", "Tokens", "token revoke shop")
    done = try_on(host, edited(revoke, "revoke shop", "revoke " + name))
    is_unconfirmed = done.returncode == 1 and "the revocation is stored" in done.stderr
    assert done.returncode == 0 or is_unconfirmed and any(m.kind == "ports" for m in site.mistakes), done.stderr


@step()
def rotate_application_token(site, host, _):
    add, listing = (site.command("operate/security.md", "Tokens", "token " + words) for words in ("add shop", "list"))
    (old_name,) = re.findall(r"(?m)^shop\S*", type_on(host, listing))
    type_on(host, edited(add, "add shop", "add shop-%d" % len(site.former_tokens)))
    site.replace_token("shop", (home(host) / "shop.token").read_text().strip())
    site.application.deploy()
    revoke_token(site, host, old_name)


@step("expires_soon")
def add_dashboard_token(site, host, mistake):
    add = site.command("operate/security.md", "Tokens", "add grafana")
    name = "grafana-%d-" % next(site.serial_numbers)
    type_on(host, edited(edited(add, "add grafana", "add " + name), "90d", "1m" if mistake else "90d"))
    if mistake:
        leave(site, "expiring token", host, ("token_expiring", ""), culprit=name, is_harmful=False,
              mend=lambda: revoke_token(site, host, name))


@step("wrong_owner", "token_file_skipped", "installed_too_early")
def rotate_first_token(site, victim, mistake):
    create, replace, commands = site.blocks("operate/security.md", "Rotating a token")
    site.type_here(create)
    copy_setup(victim)
    if mistake == "wrong_owner":
        type_on(victim, edited(replace, "-o grizzly ", ""))
        await_cause(site, "file_invalid", victim.name, "token")
    elif mistake == "installed_too_early":
        install(site, victim, commands=commands)
        assert (home(victim) / "etc/token").read_text().strip() == site.tokens["first"]
    type_on(victim, replace)
    site.replace_token("first", (site.setup / "token").read_text().strip())
    for host in site.hosts:
        site.wait(lambda: response_status(host, site.tokens["first"]) == 200, host.name + " to accept the new token")

    install(site, *site.hosts.others(victim), commands=commands)
    if mistake == "token_file_skipped":
        leave(site, "first token", victim, ("token_file_outdated", ""), is_harmful=False)
    else:
        install(site, victim, commands=commands)


@step("host_skipped", "second_copy_skipped", "first_copy_skipped", "old_keys_dropped", "wrong_owner")
def rotate_archive_key(site, victim, mistake):
    append, commands, promote = site.blocks("reference/backup-rules.md", "Encryption keys")
    mend(site, "settings")
    others, keys = site.hosts.others(victim), site.setup / "archive.key"
    old_keys = keys.read_text().split()
    site.type_here(append)
    if mistake != "first_copy_skipped":
        install(site, *(others if mistake == "host_skipped" else site.hosts), commands=commands)
    site.type_here(promote)
    new_key, *kept_keys = keys.read_text().split()
    assert new_key not in old_keys and kept_keys == old_keys

    if mistake == "first_copy_skipped":  # The master writes objects that the other hosts cannot read.
        mend(site, "ports", "archive key")
        install(site, victim, commands=commands)
        make_master(site, victim)
        await_cause(site, "archive_differs", victim.name, "archive.key_file")
    install(site, *others, commands=commands)
    if mistake == "host_skipped":
        leave(site, "archive key", victim, ("archive_differs", "archive.key_file"))
    elif mistake == "second_copy_skipped":
        leave(site, "archive key", victim, ("settings_differ", "archive.key_file"))
    elif mistake == "wrong_owner":
        site.install_by_hand(victim, keys.name, with_owner=False)
        leave(site, "archive key", victim, ("file_invalid", keys.name))
    else:
        if mistake == "old_keys_dropped":
            (copy_setup(victim) / keys.name).write_text(new_key + "\n")
            assert "Backups may need that key" in try_on(victim, "! " + commands).stderr
        install(site, victim, commands=commands)


def break_settings(site, victim, path):
    text = path.read_text()
    path.write_text(text.rstrip().removesuffix("}"))
    type_on(victim, "! " + site.command("operate/running.md", "Changing a setting", " reload "))
    await_cause(site, "file_invalid", victim.name, path.name)
    path.write_text(text)


@step("host_skipped", "restart_skipped", "archive_omitted", "invalid_settings", "invalid_cluster_json")
def change_settings(site, victim, mistake):
    """Adds a role, which a reload applies, and changes a limit, which needs a restart."""
    (commands,) = site.blocks("operate/running.md", "Changing a setting")
    mend(site, "ports", "settings")
    with site.editing_settings(site.setup) as settings:
        roles = settings.setdefault("roles", {})
        role, limit = "reports%d" % len(roles), 20 + len(roles)
        roles[role] = {"select": ["drill"]}
        settings["query"] = {"statements_max": limit}
    install(site, *site.hosts.others(victim), commands=commands)

    if mistake == "host_skipped":
        return leave(site, "settings", victim, ("roles_differ", ""), ("settings_differ", "query.statements_max"))
    if mistake == "restart_skipped":
        site.install_by_hand(victim, "settings.json")
        return leave(site, "settings", victim, ("restart_pending", "query.statements_max"))
    if mistake == "archive_omitted":
        install(site, victim, commands=commands)
        with site.editing_settings(home(victim) / "host") as settings:
            del settings["archive"]
        type_on(victim, commands)
        make_master(site, victim)
        site.application.await_write()
        type_on(site.hosts.others(victim)[0], "! " + site.command(*REHEARSAL, " verify "))
        return leave(site, "settings", victim, ("archive_differs", "archive.url"))
    if mistake == "invalid_settings":
        break_settings(site, victim, home(victim) / "etc" / "settings.json")
    elif mistake == "invalid_cluster_json":
        break_settings(site, victim, pathlib.Path(victim.data_dir, "cluster.json"))
    install(site, victim, commands=commands)

    add_token = site.command("operate/roles.md", "Rights on tables", " token add ")
    add_token = edited(add_token, "dashboard --role reports", "%s --role %s" % (role, role))
    site.tokens[role] = type_on(victim, add_token).strip()
    for host in site.hosts:
        host.ok(statements=[{"sql": "SELECT 1"}] * limit)
        host.query(statements=[{"sql": "SELECT 1"}] * (limit + 1)).must_fail(413, "TOO_LARGE")


def choose_next_archive(site):
    mend(site, "ports", "settings", "options")
    site.archive_url += "-next"
    site.type_here("scripts/make-setup.sh --bucket %s shop" % site.archive_url)


def move_archive_by_hand(site, host):
    """The operator forgets --restore-from."""
    mend(site, "certificate", "archive key", host=host)
    site.install_by_hand(host, "settings.json")
    site.await_settled(host)
    type_on(host, "sudo systemctl restart grizzly")
    site.await_settled(host)


@step("host_skipped", "restore_from_kept")
def move_archive(site, victim, mistake):
    choose_next_archive(site)
    if mistake == "restore_from_kept":
        move_archive_by_hand(site, victim)
    install(site, *(site.hosts.others(victim) if mistake else site.hosts))
    if mistake == "host_skipped":
        return leave(site, "settings", victim, ("archive_differs", "archive.url"))
    site.await_backup()
    if mistake:
        leave(site, "options", victim, ("restore_from_outdated", ""), is_harmful=False)


@step("all_but_the_endpoint", "http_ports", "acknowledgement_ports", "ports_rejected")
def harden_firewall(site, victim, mistake):
    """The rule keeps the connections that exist. The master's host is spared, or writes would fail at once."""
    ports, named = {"all_but_the_endpoint": ("8081-8411", "8380"), "http_ports": ("8081-8111", "HTTP"),
                    "acknowledgement_ports": ("8281-8311", "acknowledgements"),
                    "ports_rejected": ("8181-8211", "replication"), None: ("1-8079", None)}[mistake]
    if mistake and victim is site.hosts.master():
        victim = site.hosts.others(victim)[0]
    victim.close_ports(ports, verdict="reject" if mistake == "ports_rejected" else "drop")
    if mistake:
        leave(site, "ports", victim, ("port_unreachable", named), mend=victim.open_ports, is_harmful=False)


def empty_all_disks(site):
    site.hosts.wipe(*site.hosts)
    site.hosts.places.clear()  # The restored cluster numbers its nodes anew.
    for host in site.hosts:
        mount_empty_disk(host)


def start_all(site):
    for host in site.hosts:
        start_service(host)
    site.hosts.wait_voters(*site.hosts)


@step("former_archive_restored")
def lose_all_disks(site, _, mistake):
    mend(site, *KINDS)
    if mistake:
        choose_next_archive(site)
        for host in site.hosts:
            move_archive_by_hand(site, host)
        site.application.await_write()
    with site.application.paused:
        site.await_backup()
        await_archived(site)
        empty_all_disks(site)
        if mistake:
            for host in site.hosts:
                try_start_service(host)
            site.wait(lambda: any(host.supervisor is None or host.supervisor.poll() == 2 for host in site.hosts),
                      "the refusal of the former archive")
            empty_all_disks(site)
            for host in site.hosts:
                copy_setup(host)
            install_on_all(site.hosts.all, site.steps["install"])
            site.hosts.wait_voters(*site.hosts)
        else:
            start_all(site)
        site.application.check_rows(note for note, in site.hosts[1].query("SELECT note FROM drill").rows)
    site.await_backup()


@step("start_skipped")
def replace_disk(site, victim, mistake):
    stop, start = site.blocks("recover/recovery-disks.md", "Replacing a disk")
    mend(site, "ports", "certificate")
    mend(site, *FILES, host=victim)
    type_on(victim, stop)
    shutil.rmtree(victim.data_dir)
    pathlib.Path(victim.data_dir, "lost+found").mkdir(0o700, parents=True)
    site.application.await_write()
    if mistake:
        await_cause(site, "host_away", victim.name)
    type_on(victim, start)
    site.hosts.wait_voters(*site.hosts)


@step("host_skipped", "restart_skipped")
def upgrade(site, victim, mistake):
    restart = site.command("operate/upgrading.md", "Rolling upgrade", " restart all ")

    def upgrade_host(host):
        site.install_programs(host, site.ctx.build_dir)
        type_on(host, restart)
        site.await_settled(host)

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
    mend(site, "settings", "archive key", "certificate", "first token")
    site.await_backup()
    application = site.application
    with application.paused:
        kept = list(application.acknowledged)
        moment = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        host.ok("DELETE FROM drill")
    application.await_write()
    with application.paused:
        await_archived(site)
        type_on(host, "T=%s\n%s%s" % (moment, fetch, load))
        application.acknowledged = kept
    for path in home(host).glob("*.db*"):
        path.unlink()
