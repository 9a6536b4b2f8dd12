# SPDX-License-Identifier: BSD-3-Clause
"""Headless Chromium, driven by Selenium. It resolves no host name and uses no proxy, and reaches only 127.0.0.1.

With KEEL_TEST_SCREENSHOTS=DIRECTORY, screenshot() saves the page there in each color scheme, and at phone width.
"""
import base64
import json
import os
import shutil

import pytest

from keel import wait_for

DESKTOP_WIDTH = 1280
PHONE_WIDTH = 360
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser:
    def __init__(self, profile_directory):
        webdriver = pytest.importorskip("selenium.webdriver", reason="python3-selenium is not installed")
        chromium, chromedriver = shutil.which("chromium"), shutil.which("chromedriver")
        if not chromium or not chromedriver:
            pytest.skip("chromium or chromedriver is not installed")
        options = webdriver.ChromeOptions()
        options.ignore_local_proxy_environment_variables()
        options.binary_location = chromium
        for flag in FLAGS + ["--user-data-dir=%s" % profile_directory] + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        self.driver = webdriver.Chrome(service=webdriver.chrome.service.Service(chromedriver), options=options)

    def open(self, url):
        """Loads a page in light mode at desktop width, with empty logs."""
        self.driver.get("about:blank")
        self.console()
        self.requests()
        self.emulate()
        self.driver.get(url)

    def emulate(self, width=DESKTOP_WIDTH, scheme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        # Resize observers and media query listeners run with the next frame.
        self.run("await new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")

    def run(self, script, *arguments):
        """Runs the body of an async function in the page, and returns its result."""
        return self.driver.execute_script("return (async () => {%s})()" % script, *arguments)

    def texts(self, selector):
        """The rendered text of each visible element that matches."""
        return self.run("return [...document.querySelectorAll(arguments[0])]"
                        ".filter(node => node.checkVisibility()).map(node => node.innerText)", selector)

    def text(self, selector):
        return "\n".join(self.texts(selector))

    def wait_text(self, selector, expected):
        try:
            wait_for(lambda: expected in self.text(selector), 40, 0.2, "%r in %s" % (expected, selector))
        except AssertionError as error:
            raise AssertionError("%s; the page shows:\n%s" % (error, self.text("body"))) from None

    def click(self, selector):
        self.driver.find_element("css selector", selector).click()

    def hover(self, selector):
        """Moves the pointer to the center of an element."""
        x, y = self.run("const box = document.querySelector(arguments[0]).getBoundingClientRect();"
                        "return [box.x + box.width / 2, box.y + box.height / 2]", selector)
        self.driver.execute_cdp_cmd("Input.dispatchMouseEvent", {"type": "mouseMoved", "x": x, "y": y})

    def console(self):
        """The warnings and errors since the last call, including uncaught exceptions and CSP violations."""
        return [entry for entry in self.driver.get_log("browser") if entry["level"] in ("WARNING", "SEVERE")]

    def requests(self):
        """The URLs that were requested since the last call."""
        events = (json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance"))
        return [event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent"]

    def screenshot(self, name):
        directory = os.environ.get("KEEL_TEST_SCREENSHOTS")
        if not directory:
            return
        os.makedirs(directory, exist_ok=True)
        for variant, width, scheme in [("phone", PHONE_WIDTH, "light"), ("dark", DESKTOP_WIDTH, "dark"),
                                       ("light", DESKTOP_WIDTH, "light")]:
            self.emulate(width, scheme)
            height = self.run("return document.documentElement.scrollHeight")
            clip = {"x": 0, "y": 0, "width": width, "height": height, "scale": 1}
            image = self.driver.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip, "captureBeyondViewport": True})
            with open(os.path.join(directory, "%s-%s.png" % (name, variant)), "wb") as file:
                file.write(base64.b64decode(image["data"]))

    def quit(self):
        self.driver.quit()
