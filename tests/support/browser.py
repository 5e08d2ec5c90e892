"""Debian's Chromium without a window, driven through chromedriver's WebDriver protocol. It reaches 127.0.0.1 only."""
import base64
import http.client
import json
import re
import shutil
import subprocess
import tempfile
import time

from support.cluster import MissedDeadline

ENTER, ESCAPE, CONTROL, SHIFT = "\ue007", "\ue00c", "\ue009", "\ue008"
FLAGS = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--remote-debugging-pipe",
         "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-component-update"]


def is_installed():
    return shutil.which("chromedriver") is not None


class Browser:
    def __init__(self, environment, timeout_s):
        self.timeout_s = timeout_s
        is_short = len(tempfile.gettempdir()) < 32  # Chromium puts a socket there
        self.home = tempfile.mkdtemp(prefix="grizzly-browser-", dir=None if is_short else "/tmp")
        environment = {**environment, "HOME": self.home, "TMPDIR": self.home, "LD_PRELOAD": ""}
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                       stderr=subprocess.DEVNULL, text=True, env=environment)
        self.port = next(int(m[1]) for line in self.driver.stdout
                         if (m := re.search(r"successfully on port (\d+)", line)))
        self.session = "/session"
        wishes = {"goog:chromeOptions": {"args": FLAGS}, "goog:loggingPrefs": {"browser": "ALL"},
                  "timeouts": {"implicit": timeout_s * 1000, "script": timeout_s * 1000}}
        self.session += "/" + self.call("", capabilities={"alwaysMatch": wishes})["sessionId"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            self.call("", "DELETE")
        finally:
            self.driver.terminate()
            self.driver.wait()
            shutil.rmtree(self.home, ignore_errors=True)

    def call(self, path, method="POST", **body):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=2 * self.timeout_s)
        connection.request(method, self.session + path, json.dumps(body) if method == "POST" else None)
        response = connection.getresponse()
        value = json.load(response)["value"]
        connection.close()
        assert response.status == 200, value["message"]
        return value

    def devtools(self, command, **params):
        return self.call("/goog/cdp/execute", cmd=command, params=params)

    def open(self, url):
        self.call("/url", url=url)

    def run(self, script, *arguments):
        """What the script returns; a promise is awaited."""
        return self.call("/execute/sync", script=script, args=arguments)

    def element(self, selector):
        found = self.call("/element", using="xpath" if selector[0] == "/" else "css selector", value=selector)
        return "/element/%s" % next(iter(found.values()))

    def type(self, selector, keys):
        self.call(self.element(selector) + "/value", text=keys)

    def press(self, label):
        """Uses a link or button by keyboard."""
        self.type('//*[self::a or self::button or self::summary][.="%s"]' % label, ENTER)

    def click(self, selector, count=1):
        """Uses the mouse. With a count of 2, this is the second click of a double click."""
        box = self.run("return document.querySelector(arguments[0]).getBoundingClientRect().toJSON()", selector)
        for kind in ("mousePressed", "mouseReleased"):
            self.devtools("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count,
                          x=box["x"] + box["width"] / 2, y=box["y"] + box["height"] / 2)

    def wait_for(self, text, selector="main"):
        """Until the element shows text; all that it shows then."""
        give_up = time.monotonic() + self.timeout_s
        while text not in (shown := self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)):
            if time.monotonic() >= give_up:
                raise MissedDeadline("%r is not in %r; %s" % (text, shown[:2000], self.errors()))
            time.sleep(0.1)
        return shown

    def errors(self):
        """The browser's complaints since the last call."""
        return [entry for entry in self.call("/se/log", type="browser") if entry["level"] == "SEVERE"]

    def look(self, scheme, width, height=800):
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                      mobile=False)

    def screenshot(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("/screenshot", "GET")))

    def sign_in(self, address, token):
        self.open("http://%s/console" % address)
        self.type("#token", token + ENTER)
