"""`clusterctl serve` with the files that `clusterctl init` has made for it, and a real browser."""
import base64
import hashlib
import http.client
import json
import re
from datetime import datetime

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

from lib import routing
from lib.cluster import THREE_NODES, ini
from lib.lab import Process
from lib.wait import TIMEOUT_SECONDS, eventually

DESK, PHONE = (1360, 900), (375, 740)


def unix_time(text):
    return datetime.fromisoformat(text).timestamp()


def with_password(password):
    return {"Authorization": "Basic " + base64.b64encode(f"li:{password}".encode()).decode()}


def start_sites(sites, *users, build=None, mode="auto", **more):
    """Starts two sites with Postfix and probes. build: for the programs that start from now on.

    These labs run for minutes, and idle sweeps would take half of their processor time.
    """
    lab = sites.cluster.lab
    lab.build = build or lab.build
    sites.start(*users, routing.PROBE, nodes=THREE_NODES, mode=mode, postfix=True, **more,
                feed=routing.with_probes(lab) | {"dovecot.sweep_interval": "8s"})
    for site in sites:
        eventually(lambda: sites.cluster.ctl(f"queue assign {site.feed.name} mail-{site.name}"))


class Console(Process):
    def __init__(self, cluster):
        super().__init__(cluster.lab, "console")
        self.cluster, self.port, self.build = cluster, cluster.lab.port(), cluster.lab.build
        self.config_file = cluster.lab.dir / "console.conf"
        self.settings = {"serve.listen": f"127.0.0.1:{self.port}"}
        self.node_ports = {}  # it dials these instead of the ports of the nodes
        self.login = {}  # the header with the default password

    def command(self):
        text = (self.cluster.dir / "console/console.conf").read_text()
        text = re.sub(r"(?m)(?<=:)\d+$",
                      lambda port: str(self.node_ports.get(int(port[0]), port[0])), text)
        self.config_file.write_text(text + ini(self.settings))
        return [*self.cluster.wrapper, self.build / "bin/clusterctl", "--config", self.config_file]

    def start(self):
        key = (self.cluster.dir / "console/console.key").read_bytes()
        self.login = with_password(hashlib.sha256(key).hexdigest())
        self.spawn(*self.command(), "serve")
        self.wait_for_port(self.port)
        return self

    def connect(self, tls=None, source="127.0.0.1"):
        options = {"timeout": TIMEOUT_SECONDS, "source_address": (source, 0)}
        return (http.client.HTTPSConnection("127.0.0.1", self.port, context=tls, **options) if tls
                else http.client.HTTPConnection("127.0.0.1", self.port, **options))

    def get(self, path, headers=None, **how):
        """Returns the code and the text of the answer."""
        connection = self.connect(**how)
        try:
            connection.request("GET", path, headers=self.login if headers is None else headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def ask(self, path):
        code, text = self.get(f"/v1/{path}")
        assert code == 200, text
        return json.loads(text)


class Browser:
    """Headless Chromium. It resolves no name, so it reaches nothing but the console."""

    def __init__(self, console):
        self.url = f"http://127.0.0.1:{console.port}/"
        options = webdriver.ChromeOptions()
        for word in ("--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--disable-background-networking", "--disable-component-update",
                     "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                     "--no-proxy-server", f"--user-data-dir={console.lab.dir}/chromium"):
            options.add_argument(word)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        console.lab.cleanups.append(self.driver.quit)
        self.driver.execute_cdp_cmd("Network.enable", {})
        self.driver.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": console.login})
        self.use(DESK)
        self.driver.get(self.url)

    def use(self, size, scheme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def js(self, expression, *arguments):
        return self.driver.execute_script(f"return {expression}", *arguments)

    def text(self, selector="#page"):
        return " ".join(self.js("document.querySelector(arguments[0])?.innerText ?? ''",
                                selector).split())

    def shows(self, page, *texts):
        """Goes to a page, and waits until all its cards have their answers."""
        __tracebackhide__ = True
        self.js("location.hash = arguments[0]", f"#/{page}")

        def look():
            assert self.text("nav [aria-current]").lower() == page.split("/")[0]
            shown = self.text()
            assert "Waiting for" not in shown and all(text in shown for text in texts), shown
            assert not re.search(r"\b(undefined|NaN|null|false)\b|\[object", shown), shown
            return True
        eventually(look)

    def errors(self):
        """Chromium's own first page has lines in the log, too."""
        return [line["message"] for line in self.driver.get_log("browser")
                if not line["message"].startswith("chrome://")]

    def photograph(self, file):
        height = self.js("document.documentElement.scrollHeight")
        self.use((self.js("innerWidth"), min(height, 2400)),
                 "dark" if self.js("matchMedia('(prefers-color-scheme: dark)').matches")
                 else "light")
        self.driver.save_screenshot(str(file))
