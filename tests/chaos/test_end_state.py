#!/usr/bin/env python3
"""A cluster without a master does not hold up the report. The test uses a simulated clock and no processes."""
import os
import sys
import unittest
from typing import Any
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import end_state  # noqa: E402
from findings import EXIT_FAILED, Findings  # noqa: E402
from support.cluster import wait_until  # noqa: E402
from test_breaker import Clock  # noqa: E402


class NoMaster(unittest.TestCase):
    def test_the_deadlines_of_the_final_rows_do_not_add_up(self) -> None:
        def query(*_words: str, timeout_ms: int, **_more: Any) -> None:
            clock.sleep(timeout_ms / 1000)
            raise TimeoutError()

        clock, findings = Clock(), Findings()
        cluster = mock.Mock(query=query, wait=wait_until, ctx=mock.Mock(slow=1))
        cluster.client.return_value = cluster
        with mock.patch("support.cluster.time", clock):
            for table in "abcde":
                self.assertIsNone(end_state.final_rows(cluster, table, ["SELECT * FROM " + table], findings))
        self.assertLess(clock.now, 2 * end_state.RECOVERY_S)
        self.assertEqual(EXIT_FAILED, findings.exit_code())


if __name__ == "__main__":
    unittest.main()
