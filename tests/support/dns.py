"""Name resolution for test hosts (network.py), without the real DNS.

The thread that creates a Dns gets a mount namespace with its own /etc/hosts, /etc/resolv.conf and /etc/nsswitch.conf,
which the processes that it starts inherit. Needs root.
"""
import ctypes
import os
import socket

from support import network

CLONE_NEWNS = 0x20000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000
MNT_DETACH = 2
FILES = ("hosts", "resolv.conf", "nsswitch.conf")


def mount(source, target, flags):
    network.call(network.LIBC.mount, source.encode(), target.encode(), None, ctypes.c_ulong(flags), None)


class Dns:
    def __init__(self, net, directory):
        self.net, self.directory = net, directory
        self.server = None
        try:
            network.call(network.LIBC.unshare, CLONE_NEWNS)
            mount("none", "/", MS_REC | MS_PRIVATE)
            for name in FILES:
                self.write(name, "")
                mount(os.path.join(directory, name), "/etc/" + name, MS_BIND)
        except OSError as e:
            raise network.Unavailable("test hosts with names need a mount namespace: %s" % e)
        self.set({})

    def write(self, name, text):
        """In place, because the file is mounted, and padded, so that no reader finds it empty."""
        with open(os.open(os.path.join(self.directory, name), os.O_WRONLY | os.O_CREAT, 0o644), "w") as file:
            file.write(text.ljust(4095) + "\n")

    def set(self, addresses):
        """From now on only these names have addresses, and other lookups fail at once."""
        lines = ["%s %s\n" % (address, name) for name, address in {"localhost": "127.0.0.1", **addresses}.items()]
        self.write("hosts", "".join(lines))
        self.write("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")

    def hang(self):
        """From now on every lookup waits for minutes, for a name server on the clients' machine that never answers."""
        address = network.address(network.CLIENTS, self.net.ipv6)
        self.server = socket.socket(socket.AF_INET6 if self.net.ipv6 else socket.AF_INET, socket.SOCK_DGRAM)
        self.server.bind((address, 53))
        self.write("resolv.conf", "nameserver %s\noptions timeout:30 attempts:5\n" % address)
        self.write("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
        self.write("hosts", "127.0.0.1 localhost\n")

    def was_asked(self):
        """Whether a query has reached the name server since hang()."""
        try:
            return bool(self.server.recv(512, socket.MSG_DONTWAIT | socket.MSG_PEEK))
        except BlockingIOError:
            return False

    def close(self):
        if self.server is not None:
            self.server.close()
        for name in FILES:
            network.call(network.LIBC.umount2, b"/etc/" + name.encode(), MNT_DETACH)
