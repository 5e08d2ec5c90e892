"""The install.sh of make-setup.sh --instance puts a further database beside a host's others, and disturbs none of them.

test_production_package.py has the same on three hosts with systemd.
"""
import pathlib
import shutil

from support import network, s3_mock
from support.harness import Context, scenario
from support.hosts import Host
from support.peers import Peers
from support.service_hosts import (copy_setup, home, instance_on, mount_empty_disk, prepare_host, start_service,
                                   stop_service, try_on, try_start_service, type_here, type_on)

SHELL = "grizzly --data-dir /var/lib/grizzly%s '%s'"
SINK = '"feed": {"sinks": [{"name": "a", "command": ["bridge", "--http-port=7000"]}]}'


def files_of(host: Host) -> dict[pathlib.Path, bytes | None]:
    paths = [*home(host).glob("default*"), *home(host).glob("etc*"), *home(host).glob("etc*/*")]
    return {path: path.read_bytes() if path.is_file() else None for path in paths}


def refuses(host: Host, words: str, commands: str) -> None:
    before = files_of(host)
    done = try_on(host, commands)
    assert done.returncode == 1 and words in done.stderr, done.stdout + done.stderr
    assert files_of(host) == before


@scenario(start=False, timeout_s=120)
def two_databases_keep_their_own_files_and_rows(ctx: Context) -> None:
    """The first database archives to the bucket's root, so the instance's prefix lies in it."""
    (host,), store = Peers(ctx, 1), s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    command = "scripts/make-setup.sh --peers %s --bucket %s --endpoint %s --credentials %s shop" % (
        host.name, store.url("shop").removesuffix("/shop"), store.endpoint, store.credentials_file)
    type_here(ctx, "%s; %s --instance blog; sed -i s/5000/0/ shop/host*/settings.json" % (command, command))
    prepare_host(host)
    copy_setup(host, "shop/host-blog")
    type_on(host, "host-blog/install.sh --instance blog --selftest-seconds 0")
    assert " --http-port 12880 " in (home(host) / "default-blog").read_text()
    blog = instance_on(host, "blog")
    files, pids = files_of(host), blog.pids()
    del files[home(host) / "default"]  # The first database has yet to get its options.

    assert "testing this machine" not in type_on(host, "host/install.sh")
    assert files_of(host).items() > files.items() and blog.pids() == pids
    for suffix, table in ("", "sale"), ("-blog", "post"):
        type_on(host, SHELL % (suffix, "CREATE TABLE %s AS SELECT %d" % (table, len(suffix))))

    (home(host) / "host-blog/peers").write_text(host.name + ":9000")
    refuses(host, "grizzly@blog has the port 12880 on this host", "host-blog/install.sh")

    for service in host, blog:
        stop_service(service)
        shutil.rmtree(service.data_dir)
        mount_empty_disk(service)
    start_service(host)
    assert try_start_service(host, "blog")
    for suffix, table in ("", "sale"), ("-blog", "post"):
        ask = SHELL % (suffix, "SELECT * FROM %s" % table) + " .tables"
        host.wait(lambda: try_on(host, ask).stdout.split() == [str(len(suffix)), table], 60, "the restored " + table)


@scenario(start=False, timeout_s=60, no_asan="runs none of our programs")
def ports_and_prefixes_of_other_databases_are_refused_before_the_package(ctx: Context) -> None:
    """The package is damaged, so that message shows that the script has found no collision."""
    (host,) = Peers(ctx, 1)
    type_here(ctx, "scripts/make-setup.sh --instance blog --peers %s shop" % host.name)
    copy = copy_setup(host, "shop/host-blog")
    (copy / "grizzly_99.0.0-1_all.deb").touch()
    (home(host) / "default").write_text('GRIZZLY_OPTIONS="--peers a,b --settings %s/mine.json"\n' % home(host))
    (home(host) / "mine.json").write_text('{"archive": { // "url": "s3://b/old-blog"\n"url":\n"s3:\\/\\/b/shop/"}}')
    (home(host) / "default-wiki").write_text('GRIZZLY_OPTIONS="--http-port 9000"\nGRIZZLY_SET_ARCHIVE_URL=s3://b/w/a')
    (home(host) / "default-mail").write_text("")
    pathlib.Path(host.data_dir + "-mail/node1").mkdir(parents=True)
    pathlib.Path(host.data_dir + "-mail/cluster.json").write_text(
        '{"http_port": 10000, "http_read_port": 7070, "archive.url": "s3://c/blog"}')
    (home(host) / "default-wiki.old").write_text('GRIZZLY_OPTIONS="--http-port 8412"\n')

    for words, port, bucket in (("those of grizzly, 8080 to 8411", 8411, "s3://b/x"),
                                ("those of grizzly@wiki, 9000 to 9331", 8669, "s3://b/x"),
                                ("those of grizzly@mail, 10000", 10000, "s3://b/x"),
                                ("those of grizzly@mail, 10000 to 10331 and 7070.", 7000, "s3://b/x"),
                                ("those of grizzly in s3://b/shop.", 8412, "s3://b/shop"),
                                ("those of grizzly@wiki in s3://b/w/a.", 8412, "s3://b/w/a/"),
                                ("those of grizzly@mail in s3://c/blog.", 8412, "s3://c/blog"),
                                ("is damaged", 8412, "s3://b/shop/blog"), ("is damaged", 8668, "s3://b/old-blog")):
        (copy / "peers").write_text("%s:%d" % (host.name, port))
        (copy / "settings.json").write_text('{"archive": {"url": "%s"}, %s}' % (bucket, SINK))
        refuses(host, words, "host-blog/install.sh")
    for read_port, service in (7070, "mail"), (9001, "wiki"):
        (copy / "settings.json").write_text('{"http_read_port": %d}' % read_port)
        refuses(host, "http_read_port %d is a port of grizzly@%s" % (read_port, service), "host-blog/install.sh")
    refuses(host, "files of the service grizzly@blog", "host-blog/install.sh --instance wiki")
    (copy / "instance").write_text("../blog\n")
    refuses(host, "has no name of an instance", "host-blog/install.sh")
