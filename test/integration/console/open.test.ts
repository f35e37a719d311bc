// What the console says of a server that has the consent to run without TLS.
import { expect, onTestFinished, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { launchBrowser } from "./browser.ts";

test.each([
  [["--insecure"], true],
  [[], false],
])("with the flags %j, a healthy cluster is shown as open: %s", async (flags, isOpen) => {
  const [grpc, peer, http] = await freeAddresses(3);
  const words = `serve --id 1 --grpc ${grpc} --peer ${peer} --http ${http} --data-dir`.split(" ");
  await start(BINARY, [...words, freshFolder(), ...flags]).says("serverStarted");
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`http://${http}`);
  await page.getByRole("heading", { name: "Healthy" }).waitFor();
  expect(await page.getByText("can read or delete all data").isVisible()).toBe(isOpen);
});
