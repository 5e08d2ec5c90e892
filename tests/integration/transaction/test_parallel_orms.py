"""ORMs migrate and run overlapping transactions at /parallel/. tests/clients/parallel/shop.mjs has the workload."""
from support.driver import url_of
from support.harness import scenario
from support.shop import BUYERS, PATIENT, check_shop


@scenario(replicas=0, timeout_s=180, settings=PATIENT, cases={name: (name,) for name in BUYERS},
          long=[name for name in BUYERS if name != "drizzle"])
def no_transaction_fails_with(c, program):
    check_shop(c, program, url_of(c) + "/parallel/", BUYERS[program])
