"""Runs `grizzly-supervisor temporary` for the tests.

That program ends with its standard input, so its cluster is removed even if this process is killed.
"""
from __future__ import annotations

import atexit
import json
import os
import subprocess
import sys

from ..hosts import TEMPORARY_URLS
from ..secret import Secret

PROGRAM = "grizzly-supervisor"


class StartError(Exception):
    """The message is the end of a sentence."""


class TemporaryCluster:
    def __init__(self, original: TemporaryCluster | None = None) -> None:
        """Returns when the cluster is ready. It is empty, or a copy of the original."""
        words = [PROGRAM, "temporary"]
        if original is not None:
            words += ["--from", original.url, "--from-token-file", os.path.join(original.data_dir, "token")]
        try:
            # In a session of its own, it survives the Ctrl-C after which Django still finishes the current test.
            self._process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             stderr=subprocess.PIPE, text=True, start_new_session=True)
        except OSError as error:
            raise StartError(f"{PROGRAM} cannot be run: {error}. Install Grizzly's server on this machine, and put "
                             "it into PATH.") from None
        self._owner = os.getpid()
        atexit.register(self.stop)
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        if not line:
            raise StartError(f"`{PROGRAM} temporary` has failed: {self._end()}")
        access = json.loads(line)
        self.url: str = access["url"]
        self.token: str = Secret(access["token"])
        self.data_dir: str = access["data_dir"]
        if os.environ.get(TEMPORARY_URLS):  # The tests themselves run on a temporary cluster.
            os.environ[TEMPORARY_URLS] += f",{self.url}"

    def stop(self) -> None:
        """Returns when the cluster is removed. It does nothing in a forked process."""
        if os.getpid() != self._owner:
            return
        self._process.terminate()  # Forked processes may keep its standard input open.
        messages = self._end()
        if self._process.returncode != 0:
            print(f"`{PROGRAM} temporary` has ended with code {self._process.returncode}: {messages}", file=sys.stderr)

    def _end(self) -> str:
        atexit.unregister(self.stop)
        return self._process.communicate()[1].strip()
