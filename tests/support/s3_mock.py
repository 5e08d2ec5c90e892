#!/usr/bin/env python3
"""An S3 store for tests. It verifies signatures and checksums, counts requests, and fails on command.

    s3 = S3Mock(ctx)
    c = ctx.cluster(settings={"archive": s3.settings("shop")}).start()
    s3.fail(503, kind="PUT", times=3)

For test hosts, create it after the Hosts, with address=network.address(network.CLIENTS). It also plays STS (POST /)
and a container's credentials endpoint (GET /credentials). It also runs as a program, without other files.
"""
import argparse
import base64
import collections
import collections.abc
import datetime
import hashlib
import hmac
import http.server
import json
import os
import re
import socketserver
import ssl
import sys
import threading
import time
import urllib.parse
import uuid
from xml.sax.saxutils import escape

BUCKET, REGION = "bucket", "us-east-1"
KEY_ID, SECRET = "GRIZZLYTESTKEY", "made/up+secret=for0the1tests"
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\d{8}/([^/]+)/s3/aws4_request), ?"
                           r"SignedHeaders=([^,]+), ?Signature=([0-9a-f]{64})")
CODES = {403: "AccessDenied", 429: "TooManyRequests", 500: "InternalError", 503: "SlowDown", 507: "StorageFull"}


class Refusal(Exception):
    """An error response. details are further elements of its XML."""

    def __init__(self, status, code, message="", headers=None, **details):
        super().__init__(code)
        self.status, self.headers = status, headers or {}
        self.body = "<Error>%s</Error>" % elements(Code=code, Message=message, **details)


def elements(**values):
    return "".join("<%s>%s</%s>" % (name, escape(str(value)), name) for name, value in values.items())


def timestamp(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + ".%03dZ" % (seconds % 1 * 1000)


def signature(secret, scope, date, method, target, headers, payload_hash):
    """Signature Version 4. headers: the signed ones, as (name, value). Like AWS, it makes the target canonical."""
    path, _, query = target.partition("?")
    pairs = sorted((urllib.parse.quote(name, safe=""), urllib.parse.quote(value, safe=""))
                   for name, value in urllib.parse.parse_qsl(query, keep_blank_values=True))
    request = "\n".join([method, urllib.parse.quote(urllib.parse.unquote(path)), "&".join(map("=".join, pairs)),
                         "".join("%s:%s\n" % (name, " ".join(value.split())) for name, value in headers),
                         ";".join(name for name, _ in headers), payload_hash])
    key = ("AWS4" + secret).encode()
    text = "\n".join(["AWS4-HMAC-SHA256", date, scope, hashlib.sha256(request.encode()).hexdigest()])
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def write_credentials(path, key_id=KEY_ID, secret=SECRET):
    """Replaces a credentials file atomically, and returns its path."""
    with open(path + ".new", "w") as f:
        f.write("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n" % (key_id, secret))
    os.replace(path + ".new", path)
    return path


class Files(collections.abc.MutableMapping):
    """Objects as the files of one directory."""

    def __init__(self, directory):
        self.directory = directory
        os.makedirs(directory, exist_ok=True)

    def path(self, key):
        return os.path.join(self.directory, urllib.parse.quote(key, safe=""))

    def __contains__(self, key):
        return os.path.exists(self.path(key))

    def __getitem__(self, key):
        if key not in self:
            raise KeyError(key)
        with open(self.path(key), "rb") as f:
            return f.read()

    def __setitem__(self, key, value):
        with open(self.path(key), "wb") as f:
            f.write(value)

    def __delitem__(self, key):
        os.unlink(self.path(key))

    def __iter__(self):
        return map(urllib.parse.unquote, os.listdir(self.directory))

    def __len__(self):
        return len(os.listdir(self.directory))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def serve(self):
        store, length = self.server.store, int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            self.close_connection = True
            return
        path, _, query = self.path.partition("?")
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        kind = "ROLE" if path in ("/", "/credentials") else self.command if key else "LIST"
        query = dict(urllib.parse.parse_qsl(query))
        fault = store.begin(kind, query.get("prefix", "") if kind == "LIST" else key)
        if fault == "hang":
            store.healed.wait()
        if fault in ("hang", "drop"):
            self.close_connection = True
            return
        time.sleep(store.delay_s)
        try:
            if isinstance(fault, Refusal):
                raise fault
            if isinstance(fault, int):
                raise Refusal(fault, CODES.get(fault, "Failure"), "The test asked for this.")
            if isinstance(fault, bytes):
                content = fault
            elif kind == "ROLE":
                content = store.assume_role(self.headers, body)
            else:
                store.verify(self.command, self.path, self.headers, body)
                content = store.execute(kind, bucket, key, query, body)
            self.respond(204 if kind == "DELETE" else 200, content, {}, fault)
        except Refusal as refusal:
            self.respond(refusal.status, refusal.body.encode(), refusal.headers, fault)

    do_GET = do_PUT = do_DELETE = do_POST = serve

    def respond(self, status, content, headers, fault):
        if fault != "lose":
            self.send_response(status)
            for name, value in {"Content-Length": len(content), **headers}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(content[:len(content) // 2])
            if fault == "slow":
                self.server.store.healed.wait(self.server.store.slow_s)
            if fault != "cut":
                self.wfile.write(content[len(content) // 2:])
        if fault in ("lose", "cut"):
            self.close_connection = True


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def server_bind(self):
        socketserver.TCPServer.server_bind(self)  # HTTPServer would look up the address in the DNS

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], (ConnectionError, ssl.SSLError)):  # clients may leave at any time
            super().handle_error(request, client_address)


class S3Mock:
    """Serves one bucket until close(). certs: a directory of make-certs.sh, for https. directory: keeps the objects in
    files. Tests may read and change the public attributes at any time."""

    def __init__(self, ctx=None, address="127.0.0.1", port=0, certs=None, directory=None):
        self.objects = Files(directory) if directory else {}  # key, with the prefix: bytes
        self.modified = {}                      # key: seconds since 1970; the default is the start of the mock
        self.bucket, self.region = BUCKET, REGION
        self.keys = {KEY_ID: (SECRET, None)}    # key id: (secret, session token)
        self.counts = collections.Counter()     # by kind: PUT, GET, DELETE, LIST, ROLE
        self.requests = []                      # (kind, key); the key of a LIST is its prefix
        self.hook = None                        # hook(number, kind, key) precedes each request, and may return a fault
        self.page_size = 1000
        self.delay_s = 0                        # before every response
        self.slow_s = 1                         # for the fault "slow"
        self.clock_offset_s = 0
        self.checks_bodies = True               # False saves the CPU time of two hashes
        self.role_token, self.role_lifetime_s = "made.up-role+token/0", 3600
        self.rules, self.lock, self.healed, self.started = [], threading.Lock(), threading.Event(), time.time()

        self.server = Server((address, port), Handler)
        self.server.store, self.certs = self, certs
        if certs:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(os.path.join(certs, "node.pem"), os.path.join(certs, "node.key"))
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True,
                                                     do_handshake_on_connect=False)
        self.port = self.server.server_address[1]
        self.endpoint = "%s://%s:%d" % ("https" if certs else "http", address, self.port)
        self.credentials_file = ctx and write_credentials(os.path.join(ctx.directory, "credentials-%d" % self.port))
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.fail("drop")  # for connections that are still open
        self.healed.set()
        self.server.shutdown()
        self.server.server_close()

    def url(self, prefix):
        return "s3://%s/%s" % (BUCKET, prefix)

    def settings(self, prefix, **more):
        """The "archive" object of cluster.json."""
        tls = {"ca_file": os.path.join(self.certs, "ca.pem")} if self.certs else {}
        return {"url": self.url(prefix), "endpoint": self.endpoint, "credentials_file": self.credentials_file, **tls,
                **more}

    def names(self, part=""):
        """The sorted keys that contain part."""
        with self.lock:
            return sorted(key for key in list(self.objects) if part in key)

    def fail(self, fault, kind=None, key="", times=None, skip=0):
        """Applies a fault to requests of that kind whose key contains key. It spares the first skip of them, and ends
        after the given number of times, or at heal(). The faults are:

        a status or a Refusal   The request is not executed, and gets that error.
        bytes                   The request is not executed, and gets these bytes with status 200.
        "drop", "hang"          The request is not executed. Its connection closes at once, or at heal().
        "lose"                  The request is executed, and its connection closes without a response.
        "cut", "slow"           The request is executed. Its response ends in the middle, or pauses there for slow_s.
        """
        assert not isinstance(fault, str) or fault in ("drop", "hang", "lose", "cut", "slow"), fault
        with self.lock:
            self.rules.append({"fault": fault, "kind": kind, "key": key, "times": times, "skip": skip})

    def heal(self):
        """Ends all faults of fail()."""
        with self.lock:
            self.rules, healed, self.healed = [], self.healed, threading.Event()
        healed.set()

    def begin(self, kind, key):
        """Counts a request, and returns its fault or None."""
        with self.lock:
            self.counts[kind] += 1
            self.requests.append((kind, key))
            number, hook = len(self.requests), self.hook
        fault = hook and hook(number, kind, key)
        with self.lock:
            for rule in self.rules:
                if not fault and rule["kind"] in (None, kind) and rule["key"] in key and rule["times"] != 0:
                    rule["skip"] -= 1
                    if rule["skip"] < 0:
                        fault, rule["times"] = rule["fault"], rule["times"] and rule["times"] - 1
        return fault or None  # a hook may return False

    def verify(self, method, target, headers, body):
        match = AUTHORIZATION.fullmatch(headers.get("Authorization", ""))
        date, payload_hash = headers.get("x-amz-date"), headers.get("x-amz-content-sha256")
        if not (match and date and payload_hash):
            raise Refusal(403, "AccessDenied", "The request is not signed.")
        key_id, scope, region, signed, given = match.groups()
        if region != self.region:
            raise Refusal(400, "AuthorizationHeaderMalformed", "The region is wrong.", Region=self.region)
        if key_id not in self.keys:
            raise Refusal(403, "InvalidAccessKeyId")
        secret, token = self.keys[key_id]
        if headers.get("x-amz-security-token") != token:
            raise Refusal(400, "InvalidToken")
        sent = datetime.datetime.strptime(date, "%Y%m%dT%H%M%S%z").timestamp()
        if abs(time.time() + self.clock_offset_s - sent) > 900:
            raise Refusal(403, "RequestTimeTooSkewed")
        signed, present = signed.split(";"), {name.lower() for name in headers}
        required = {"host"} | {name for name in present if name.startswith("x-amz-")}
        if not required <= set(signed) <= present or given != signature(
                secret, scope, date, method, target, [(name, headers[name]) for name in sorted(signed)], payload_hash):
            raise Refusal(403, "SignatureDoesNotMatch")
        if self.checks_bodies and payload_hash != hashlib.sha256(body).hexdigest():
            raise Refusal(400, "XAmzContentSHA256Mismatch")
        if self.checks_bodies and method == "PUT" and (
                headers.get("Content-MD5") != base64.b64encode(hashlib.md5(body).digest()).decode()):
            raise Refusal(400, "BadDigest")

    def execute(self, kind, bucket, key, query, body):
        if bucket != self.bucket:
            raise Refusal(404, "NoSuchBucket")
        with self.lock:
            if kind == "LIST":
                return self.list_page(query).encode()
            if kind == "PUT":
                self.objects[key], self.modified[key] = body, time.time() + self.clock_offset_s
            elif kind == "GET":
                if key not in self.objects:
                    raise Refusal(404, "NoSuchKey", "The specified key does not exist.")
                return self.objects[key]
            elif kind == "DELETE" and key in self.objects:
                del self.objects[key]
        return b""

    def list_page(self, query):
        prefix, token = query.get("prefix", ""), query.get("continuation-token")
        if query.get("list-type") != "2" or (token and not token.startswith("+/=")):
            raise Refusal(400, "InvalidArgument")
        names = set()
        for key in list(self.objects):
            if key.startswith(prefix) and (token or key > query.get("start-after", "")):
                end = key.find(query["delimiter"], len(prefix)) if "delimiter" in query else -1
                names.add((key[:end + 1], True) if end >= 0 else (key, False))
        after = base64.b64decode(token[3:]).decode() if token else ""
        names = sorted(entry for entry in names if entry[0] > after)
        page = names[:min(self.page_size, int(query.get("max-keys", 1000)))]
        text = elements(Name=self.bucket, Prefix=prefix, KeyCount=len(page), IsTruncated=json.dumps(page != names))
        if page != names:
            text += elements(NextContinuationToken="+/=" + base64.b64encode(page[-1][0].encode()).decode())
        for name, is_folder in page:
            if is_folder:
                text += "<CommonPrefixes>%s</CommonPrefixes>" % elements(Prefix=name)
            else:
                size = (os.path.getsize(self.objects.path(name)) if isinstance(self.objects, Files)
                        else len(self.objects.get(name, b"")))
                text += "<Contents>%s</Contents>" % elements(
                    Key=name, LastModified=timestamp(self.modified.get(name, self.started)), Size=size)
        return '<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">%s</ListBucketResult>' % text

    def assume_role(self, headers, body):
        """Exchanges role_token for a new temporary key."""
        form = dict(urllib.parse.parse_qsl(body.decode()))
        if form and (form.get("Action") != "AssumeRoleWithWebIdentity"
                     or not {"RoleArn", "RoleSessionName", "Version"} <= set(form)):
            raise Refusal(400, "InvalidAction")
        token = form.get("WebIdentityToken") if form else headers.get("Authorization")
        if token != self.role_token:
            raise Refusal(400, "InvalidIdentityToken", "The token %s is invalid." % token)
        key_id, secret, session = (uuid.uuid4().hex + end for end in ("", "/+", "/+=" * 300))
        self.keys[key_id] = secret, session
        fields = {"AccessKeyId": key_id, "SecretAccessKey": secret,
                  "Expiration": timestamp(time.time() + self.role_lifetime_s)}
        if form:
            return ("<Credentials>%s</Credentials>" % elements(SessionToken=session, **fields)).encode()
        return json.dumps({"Token": session, **fields}).encode()


def main():
    parser = argparse.ArgumentParser(description="Serves the bucket %r, and prints the endpoint." % BUCKET)
    parser.add_argument("--address", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=0)
    parser.add_argument("--directory", help="keep the objects in this directory instead of in memory")
    parser.add_argument("--key-id", default=KEY_ID)
    parser.add_argument("--secret", default=SECRET)
    options = parser.parse_args()
    store = S3Mock(None, options.address, options.port, directory=options.directory)
    store.keys = {options.key_id: (options.secret, None)}
    print(store.endpoint, flush=True)
    threading.Event().wait()


if __name__ == "__main__":
    main()
