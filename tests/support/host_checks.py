"""Checks for a cluster over test hosts (hosts.py): acknowledged rows, commands and warnings."""
import shutil


class Rows:
    """Acknowledged rows, none of which may be lost or doubled."""

    def __init__(self, hosts):
        self.hosts, self.count = hosts, 0
        hosts[1].ok("CREATE TABLE t(n)", request_id="table")
        self.add(hosts[1])

    def add(self, host):
        self.count += 1
        host.wait(lambda: host.ok("INSERT INTO t VALUES (?)", [self.count], request_id="row-%d" % self.count), 20,
                  "a write through host %d" % host.number)

    def check(self):
        self.hosts.wait_all_up()
        for host in self.hosts.running():
            assert host.query("SELECT n FROM t ORDER BY n").rows == [[n + 1] for n in range(self.count)]
        self.hosts.running()[0].wait_converged()


def succeeds(done, *words):
    said = done.stdout + done.stderr
    assert done.returncode == 0 and all(word in said for word in words), (done.returncode, said)
    return done.stdout


def fails(done, code, *words):
    assert done.returncode == code and all(word in done.stderr for word in words), done


def empty(*hosts):
    for host in hosts:
        shutil.rmtree(host.data_dir)


def settled(host, sql):
    """A change of the members, once the one before it is over and the voters answer."""
    def answer():
        got = host.query(sql)
        not_yet = "under way", "no master", "would have no quorum", "does not hear a majority"
        return None if any(text in got.text for text in not_yet) else [got]
    return host.wait(answer, 20, sql)[0]


def await_warning(host, text):
    host.wait(lambda: any(text in warning for warning in host.status()["warnings"]), 20, "the warning: " + text)


def get(host, path, **more):
    return host.client().request("GET", path, **more)


def says_master(host):
    return get(host, "/master", token=None).http == 200
