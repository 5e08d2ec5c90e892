"""Judges the cluster after a step of an operator's year: `status` names the cause, or everything works."""
import shutil

from support.backups import look_into
from support.cluster import MissedDeadline
from support.service_hosts import type_on
from support.year_site import edited

REHEARSAL = ("start/production.md", "Rehearse a failure and a restore")
SETUP_NOTICES = {"settings_differ", "restart_pending", "reload_pending", "token_file_outdated", "token_expiring",
                 "restore_from_outdated", "certificate_name_dropped", "certificate_lacks_host"}
STABLE_CHARS = 40  # The rest of a message may have a duration, which changes.


def complaints(host):
    host.check_supervisor()
    status = host.status()
    return status["problems"] + [notice for notice in status["notices"] if notice["code"] in SETUP_NOTICES]


def await_status(site, host, is_right, what):
    """A wrong status is a finding, which the runner must not repeat as a missed deadline."""
    try:
        return site.wait(lambda: is_right(complaints(host)), what)
    except MissedDeadline:
        raise AssertionError("%s should report %s, but has %s" % (host.name, what, complaints(host))) from None


def await_cause(site, code, culprit, subject="", among=None):
    """On each host, `status` must print a message with this code and subject that names the culprit. It may name
    another host only if that one has a mistake too. Only SETUP_NOTICES may be notices, because they are no outage."""
    command = site.command(*REHEARSAL, " status ")
    culprits = {culprit, *(mistake.culprit for mistake in site.mistakes)}

    def is_printed(entries):
        messages = [entry["message"] for entry in entries if entry["code"] == code and subject in entry["message"]]
        return (all(any(name in message for name in culprits) for message in messages) and
                any(culprit in message and message[:STABLE_CHARS] in type_on(host, command) for message in messages))
    for host in among or site.hosts.running():
        await_status(site, host, is_printed, "%s with %r and %r" % (code, culprit, subject))


def await_causes(site, mistake):
    for code, subject in mistake.causes:
        await_cause(site, code, mistake.culprit, subject)


def make_master(site, host):
    site.await_settled(host)
    if site.hosts.master() is not host:
        type_on(host, site.command("operate/hosts.md", "Switchover", " switchover ") + " --to " + host.own_node())
    assert site.hosts.master() is host


def await_archived(site):
    master = site.hosts.master()
    node = master.own_node()
    lsn = master.node_status(node)["committed_lsn"]
    site.wait(lambda: master.node_status(node)["archive"]["archived_lsn"] >= lsn, "the bucket to have LSN %d" % lsn)


def response_status(host, token):
    return host.client().request("POST", "/query", '{"sql": "SELECT 1", "consistency": "stale"}', token=token).http


def check_tokens(site, host):
    for name, token in site.tokens.items():
        assert response_status(host, token) == 200, "%s refuses the token %s" % (host.name, name)
    for token in site.former_tokens:
        assert response_status(host, token) == 401, "%s accepts a rotated token" % host.name


def check_new_client(site, host):
    """The shell knows only this host, and verifies its name."""
    application = site.application
    (site.directory / "shop.token").write_text(site.tokens["shop"])
    with application.paused:
        note = application.next_note()
        command = edited(site.command(*REHEARSAL, "INSERT"), "after", note)
        output = site.type_here("%sGRIZZLY_URL=https://%s:%d %s" % (site.exports, host.name, host.port, command))
        application.acknowledged.append(note)
        application.check_rows(output.splitlines())


def check_restore(site):
    """The restore uses only the operator's `shop`, as after the loss of all hosts."""
    settings = (site.setup / "settings.json").read_text()
    (site.directory / "bucket.json").write_text(edited(settings, "/etc/grizzly", str(site.setup)))
    command = site.command("operate/restore.md", "Restoring from a bucket", " restore ")
    with site.application.paused:
        await_archived(site)
        output = site.type_here(command + " --replicas 0 2>&1")
        successor = "warn using cluster " + site.hosts[1].status()["cluster"]  # after the loss of all disks
        assert "warn" not in output.lower().replace(successor, "")
        rows = look_into(site.directory / "restored/node1/main.db", "SELECT note FROM drill")
        site.application.check_rows(note for note, in rows)
    shutil.rmtree(site.directory / "restored")


def check_backup(site, host):
    """The backup's own verification replays the log that the previous masters have written."""
    before = site.store.names("/backups/")
    type_on(host, site.command("reference/backup-rules.md", "Schedule, verification and retention", " backup "))
    assert set(site.store.names("/backups/")) - set(before), "%s has written no backup" % host.name
    site.application.await_write()
    check_restore(site)
    next_host = site.hosts[host.number % len(site.hosts.all) + 1]
    assert "verified" in type_on(next_host, site.command(*REHEARSAL, " verify "))


def check_every_host(site, rng):
    for host in rng.sample(site.hosts.all, len(site.hosts.all)):
        make_master(site, host)
        check_tokens(site, host)
        check_new_client(site, host)
        check_backup(site, host)


def check_status(site):
    """No mistake may hide another. Unless one is harmful today, `status` must also report nothing else."""
    for mistake in site.mistakes:
        await_causes(site, mistake)
    if not any(mistake.is_harmful for mistake in site.mistakes):
        codes = {code for mistake in site.mistakes for code, _ in mistake.causes}
        for host in site.hosts:
            await_status(site, host, lambda entries: {entry["code"] for entry in entries} == codes,
                         "only %s" % codes if codes else "no problem")


def check_step(site, rng):
    check_status(site)
    site.application.await_write()
    if not any(mistake.is_harmful or mistake.kind == "ports" for mistake in site.mistakes):
        check_every_host(site, rng)
        check_status(site)
