"""Programs that use the Python driver all the time get no exception from faults, and each write is applied once."""
from support import feed
from support.driver import url_of
from support.driver_load import DriverLoad, count_errors
from support.harness import scenario


def kill_master(c):
    c.kill(c.master())


def switch_over(c):
    assert c.command("switchover").returncode == 0


def restart(c):
    c.stop()
    c.start()


def crash(c):
    c.kill_all()
    c.start()


def run_faults(c, load, faults):
    for fault in faults:
        load.await_progress()
        fault(c)
        c.wait_all_up()
    load.await_progress()
    return load.stop()


@scenario(cases={"endpoint": (False,), "node_ports": (True,)}, tsan=["node_ports"])
def failovers_raise_no_exception(c, uses_node_ports):
    url = ",".join(url_of(c, node) for node in c.replicas()) if uses_node_ports else None
    load = DriverLoad(c, url, threads=6)
    calls = run_faults(c, load, [kill_master, switch_over] * 2)
    assert not count_errors(calls), load.messages


@scenario()
def restarts_keep_generated_keys_and_the_feed_has_only_the_rows(c):
    c.ok("START FEED")
    start = feed.newest(c.client())
    load = DriverLoad(c, threads=4, generates_keys=True)
    calls = run_faults(c, load, [restart, crash, kill_master])
    assert not count_errors(calls), load.messages
    events = [event for event in feed.events(c.client(), after=start)
              if event["op"] in ("insert", "update", "delete")]
    assert {event["table"] for event in events} == {"counters", "orders", "items"}
    assert sum(event["table"] == "orders" for event in events) == len(calls)
