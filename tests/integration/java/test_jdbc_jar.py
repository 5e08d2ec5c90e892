"""The JDBC driver's jar registers itself, needs no other jar, and has the product's version."""
import os
import xml.etree.ElementTree
import zipfile

from support.cluster import Cluster
from support.documents import read_document
from support.harness import Context, scenario
from support.java import NO_ASAN, class_path, driver_jar, run_java


def version_in_pom(c: Cluster) -> str:
    return xml.etree.ElementTree.fromstring(read_document(c, "clients/java/pom.xml")).findtext("{*}version")


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def it_works_alone(c: Cluster) -> None:
    programs, jar = class_path(c.ctx).split(os.pathsep)[0], driver_jar(c.ctx)
    assert run_java(c, "-cp", "%s:%s" % (programs, jar), "Hello") == "2 %s\n" % version_in_pom(c)
    with zipfile.ZipFile(jar) as files:
        assert "Automatic-Module-Name: org.grizzlydb.jdbc\r\n" in files.read("META-INF/MANIFEST.MF").decode()
        assert files.read("META-INF/LICENSE").decode() == read_document(c, "LICENSE")


@scenario(start=False, no_asan="runs none of our programs")
def the_pom_has_the_version_of_the_product(ctx: Context) -> None:
    c = ctx.cluster()  # never started
    assert "AC_INIT([grizzly], [%s])" % version_in_pom(c) in read_document(c, "configure.ac")
