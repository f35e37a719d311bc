// `npm run demo` from start to end, and what it leaves behind.
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:net";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { BOOTSTRAP, ROOT } from "../../kit/processes/builds.ts";
import { start, startProgram } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";

const PORT_OFFSETS = Array.from({ length: 23 }, (_, offset) => offset);

afterEach(cleanUp);

test("the demo narrates a kill, a join, a drain, a move and a lost disk, and loses no write", async () => {
  const [port, folder] = [await freeBasePort(PORT_OFFSETS), freshFolder()];
  const words = ["run", "demo", "--", "--base-port", String(port), "--data-dir", folder];
  const demo = startProgram("npm", words, { cwd: ROOT });
  expect(await demo.ended, demo.output()).toEqual({ code: 0, signal: null });
  expect(demo.output()).toMatch(
    /Killing node b.*a 12, c 12.*Adding node d.*a 8, c 8, d 8.*Draining node a.*c 12, d 12/s,
  );
  expect(demo.output()).toMatch(/Read back [1-9][\d,]* acknowledged writes: 0 lost\. 0 failed/);
  expect(demo.output()).toMatch(/Moving a range.*copy: .*settle: .*done: /s);
  expect(readdirSync(folder)).toContain("tour-store");
  expect(demo.output()).toMatch(/--min-in-sync 2.*Destroying the disk.*r\d has taken over/s);
  expect(readdirSync(folder).filter((name) => name.startsWith("tour-replicated"))).toHaveLength(2);

  const moved = start(BOOTSTRAP, ["demo", "--base-port", String(port + 1), "--data-dir", folder]);
  expect((await moved.ended).code).toBe(2);
  expect(moved.stderr()).toContain(`holds a cluster at port ${port}`);
}, 300_000);

test("a port that is taken ends the demo with one line, and its folder is removed", async () => {
  const [port, temporary] = [await freeBasePort(PORT_OFFSETS), freshFolder()];
  const squatter = createServer().listen(port + 5, "127.0.0.1");
  onTestFinished(() => void squatter.close());
  await once(squatter, "listening");
  const args = ["demo", "--base-port", String(port)];
  const demo = start(BOOTSTRAP, args, { env: { TMPDIR: temporary } });
  expect(await demo.ended).toEqual({ code: 1, signal: null });
  expect(demo.stderr()).toMatch(/^cadastre: node b did not start: .*EADDRINUSE.*\n$/);
  expect(readdirSync(temporary)).toEqual([]);
});
