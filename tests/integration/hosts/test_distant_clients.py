"""Clients whose request arrives long after their connection, as after a TLS handshake from another region."""
import http.client
import threading
import time

from support.harness import Context, scenario
from support.hosts import Hosts

LATENCY_S = 0.3
STALLED_S = 0.7  # A node need not wait for a client that the machine has held up for longer.
CLIENTS = 6


@scenario(start=False, timeout_s=120)
def a_restart_serves_the_connections_that_it_has_accepted(ctx: Context) -> None:
    hosts = Hosts(ctx)
    hosts[1].start()
    for joining in hosts.all[1:]:
        joining.join(hosts[1])
    hosts.wait_all_up()
    master = hosts.master()
    host = next(other for other in hosts if other is not master)
    restarted = threading.Event()
    served: list[int] = []
    failures: list[object] = []

    def ask(number: int) -> None:
        client = host.client()
        time.sleep(LATENCY_S * number / CLIENTS)
        while not restarted.is_set():
            began = time.monotonic()
            client.connection = client.open_connection()
            time.sleep(LATENCY_S)
            try:
                answer = client.query("SELECT 1")
                failure = None if answer.ok else answer
            except (OSError, http.client.HTTPException) as e:
                failure = e
            if failure is None:
                served.append(number)
            elif time.monotonic() - began < STALLED_S:
                failures.append(failure)

    threads = [threading.Thread(target=ask, args=(number,)) for number in range(CLIENTS)]
    for thread in threads:
        thread.start()
    try:
        host.wait(lambda: len(set(served)) == CLIENTS, 20, "a response for each client")
        done = host.command("restart", "all")
    finally:
        restarted.set()
        for thread in threads:
            thread.join()
    assert done.returncode == 0, done
    assert failures == [], failures
