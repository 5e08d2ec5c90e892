"""A visitor of the web applications in examples/."""
import contextlib
import html
import http.client
import re
import urllib.parse


class Visitor:
    """Keeps a cookie and follows redirects, as a browser does."""

    def __init__(self, ctx, port):
        self.port, self.timeout_s = port, 60 * ctx.slow
        self.headers = {"Content-Type": "application/x-www-form-urlencoded"}

    def open(self, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, self.timeout_s)) as connection:
            connection.request("POST" if body else "GET", path, body, self.headers)
            response = connection.getresponse()
            page = response.read().decode()
        if cookie := response.getheader("Set-Cookie"):
            self.headers["Cookie"] = cookie.split(";")[0]
        location = response.getheader("Location")
        return self.open(location) if location else (response.status, page)

    def home(self):
        status, page = self.open("/")
        assert status == 200, page
        return page

    def submit(self, page, **typed):
        """Sends the page's first form."""
        action, form = re.search(r'action="(.*?)">(.*?)</form>', page, re.S).groups()
        fields = {name: html.unescape(value) for name, value in re.findall(r'name="(\w+)" value="(.*?)"', form)}
        return self.open(action, urllib.parse.urlencode(fields | typed))
