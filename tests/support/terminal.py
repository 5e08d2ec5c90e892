"""A program on a pseudo-terminal, as a person would use it."""
import os
import re
import select
import subprocess
import termios
import time

from support.cluster import MissedDeadline

PROMPT = r"\n(\x1b\[\?2004.)*(grizzly\*?| +\.\.\.)> $"


class Terminal:
    def __init__(self, words, environment, timeout_s, size=(24, 80), cwd=None):
        self.fd, inner = os.openpty()
        termios.tcsetwinsize(inner, size)
        self.process = subprocess.Popen(["setsid", "--ctty", *words], stdin=inner, stdout=inner, stderr=inner,
                                        env=environment, cwd=cwd)
        os.close(inner)
        self.timeout_s = timeout_s
        self.unread = b""

    def send(self, keys):
        os.write(self.fd, keys.encode())

    def expect(self, pattern):
        """What the program wrote, up to the end of the pattern; without carriage returns."""
        give_up = time.monotonic() + self.timeout_s
        while not (found := re.search(pattern.encode(), self.unread)):
            ready, _, _ = select.select([self.fd], [], [], max(0, give_up - time.monotonic()))
            if not ready:
                raise MissedDeadline("%r did not come after %r" % (pattern, self.unread[-2000:]))
            try:
                self.unread += os.read(self.fd, 65536).replace(b"\r", b"")
            except OSError:
                raise AssertionError("the program ended after:\n" + self.unread.decode(errors="replace")) from None
        text, self.unread = self.unread[:found.end()], self.unread[found.end():]
        return text.decode()

    def enter(self, line):
        """Types a line; what comes behind its echo, up to and including the next prompt."""
        self.send(line + "\n")
        return self.expect(PROMPT).split("\n", 1)[1]

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        try:
            if not failure:
                self.send("\x04")
                assert self.process.wait(self.timeout_s) == 0, os.read(self.fd, 65536).decode()
        finally:
            self.process.kill()
            self.process.wait()
            os.close(self.fd)
