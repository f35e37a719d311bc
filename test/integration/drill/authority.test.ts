// The drill for replacing the certificate authority, by the steps of docs/operate/secure.md.
import { test } from "vitest";
import { Drill, LONG } from "./drill.ts";

test("the CA is replaced without a restart", LONG, async () => {
  const drill = await Drill.start({ tls: "require" });
  const { servers, site } = drill;
  const machines = [...site.certified.keys()];
  await drill.change("append the new CA", async () => {
    await site.createCa("next");
    for (const machine of machines) site.trust(machine, "certs", "next");
  });
  await drill.change("replace all certificates", async () => {
    for (const machine of machines) await site.issue(machine, "next");
  });
  await drill.change("remove the old CA", () => {
    for (const machine of machines) site.trust(machine, "next");
  });
  // No connection from before the change can hide a process that still has the old files.
  await drill.change("restart the servers", () => servers.restartEach(() => {}));
});
