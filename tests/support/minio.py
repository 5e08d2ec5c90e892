"""A real MinIO on the loopback address, with made-up keys and one empty bucket."""
import os
import socket
import subprocess

from support.client import Client
from support.cluster import wait_until
from support.npm import need
from support.s3_mock import BUCKET, KEY_ID, SECRET, write_credentials


class Minio:
    """Skips the scenario if minio is not on the PATH. The process ends with the scenario."""

    def __init__(self, ctx):
        need(ctx, "minio")
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        address = "127.0.0.1:%d" % self.port
        home = os.path.join(ctx.directory, "minio")
        self.endpoint = "http://" + address
        self.credentials_file = write_credentials(home + ".credentials")
        environment = dict(ctx.environment(), HOME=home, MINIO_ROOT_USER=KEY_ID, MINIO_ROOT_PASSWORD=SECRET,
                           MINIO_UPDATE="off", MINIO_BROWSER="off", MINIO_CI_CD="on")
        os.makedirs(os.path.join(home, "data", BUCKET))
        with open(home + ".out", "wb") as out:
            self.process = subprocess.Popen(
                ["minio", "server", "--quiet", "--address", address, "--certs-dir", os.path.join(home, "certs"),
                 os.path.join(home, "data")], stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=environment)
        wait_until(self.is_ready, 20 * ctx.patience, "MinIO's start")

    def is_ready(self):
        assert self.process.poll() is None, "MinIO has ended"
        return Client("127.0.0.1", self.port, None, 5, False).request("GET", "/minio/health/cluster").http == 200

    def url(self, prefix):
        return "s3://%s/%s" % (BUCKET, prefix)

    def settings(self, prefix, **more):
        """The "archive" object of cluster.json."""
        return {"url": self.url(prefix), "endpoint": self.endpoint, "credentials_file": self.credentials_file, **more}
