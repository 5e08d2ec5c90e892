"""Finds the address of a member, uses up node numbers, and takes the quorum away from a master."""


def lose_quorum(c):
    """Freezes the supervisor (or it would bring replicas back) and every replica; the pids."""
    c.wait_all_up()
    return [c.freeze("supervisor")] + [c.freeze_pid(c.last_pids[n]) for n in c.last_replicas]


def address(c, number, offset=0):
    return "127.0.0.1:%d" % (c.port + offset + number)


def use_up_first_numbers(c, host=None):
    """The next number is above all used ones, so one node at the last standard port is enough."""
    c.wait(lambda: c.ok("ADD REPLICA '%s:%d' READONLY" % (host or c.address, c.port + 31)), 20, "node31")
    c.wait(lambda: c.ok("REMOVE REPLICA node31"), 20, "the removal of node31")
