// Starts the Chromium on PATH for the console's tests and its screenshot.
import { existsSync } from "node:fs";
import path from "node:path";
import { type Browser, chromium } from "playwright-core";

export function launchBrowser(): Promise<Browser> {
  const executablePath = (process.env["PATH"] ?? "")
    .split(path.delimiter)
    .flatMap((folder) => ["chromium", "chromium-browser"].map((name) => path.join(folder, name)))
    .find((file) => existsSync(file));
  if (executablePath === undefined) {
    throw new Error("chromium is not on PATH; install Debian's package chromium");
  }
  // The browser needs to reach nothing but the servers of the test.
  const args = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
  return chromium.launch({ executablePath, args });
}
