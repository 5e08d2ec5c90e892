"""The JDBC driver describes a schema and its results as sqlite-jdbc does, except where that is wrong."""
from support import tokens
from support.cluster import Cluster
from support.harness import scenario
from support.java import NO_ASAN, run_junit


@scenario(timeout_s=120, replicas=0, settings={"roles": {"limited": {"select": ["axb"]}}}, no_asan=NO_ASAN)
def it_describes_an_awkward_schema(c: Cluster) -> None:
    run_junit(c, "MetaDataTest", LIMITED_TOKEN=tokens.add(c, "limited", "limited"))
