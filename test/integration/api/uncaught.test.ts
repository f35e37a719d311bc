// What a program prints when it does not catch an error of the library.
import { execFile } from "node:child_process";
import { inspect } from "node:util";
import pino from "pino";
import { afterAll, beforeAll, expect, test } from "vitest";
import { localRefusal, notApplied } from "../../../src/library/client/errors.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";

const SCREEN_LINES = 24;

let endpoint: string;
beforeAll(async () => {
  endpoint = (await RealCluster.start(1)).endpoints.join();
});
afterAll(cleanUp);

const JOIN = `cadastre.join({ id: "n", address: nobody, keyspaces: ["k"], dataDir: dir })`;

test.each([
  [
    "no server answers",
    "nothing listens at 127.0.0.1",
    `await connect(nobody).client.keyspaces.listKeyspaces({}, { deadlineMs: 2000 })`,
  ],
  [
    "no owner answers",
    "try again later",
    `await ${JOIN}; await (await cadastre.routes("k")).fetch("a", { deadlineMs: 2000 })`,
  ],
  ["the keyspace is missing", "there is no keyspace", `await cadastre.routes("none")`],
  ["a store is open twice", "store", `await openLevelStore(dir); await openLevelStore(dir)`],
  [
    "a data directory is a file",
    "NodeDataError",
    `dir += "/file"; writeFileSync(dir, ""); await ${JOIN}`,
  ],
  [
    "a store is a file",
    "store",
    `dir += "/file"; writeFileSync(dir, ""); await openLevelStore(dir)`,
  ],
  ["a certificate is missing", "ca.pem", `connect(nobody, { tls: { ca: dir + "/ca.pem" } })`],
  ["a handler's error is thrown", "too old", `throw new Rejection("STALE_EPOCH", "too old")`],
])("when %s, the message is still on the screen", async (_case, words, code) => {
  const program = `
    import { writeFileSync } from "node:fs";
    import { connect, Rejection } from "cadastre";
    import { openLevelStore } from "cadastre/level";
    let [endpoint, nobody, dir] = process.argv.slice(1);
    const cadastre = connect(endpoint);
    await cadastre.ensureKeyspace("k", { partitions: 1, data: "none" });
    ${code};
    process.exit();`;
  const args = ["--input-type=module", "-e", program, endpoint, await freeAddress(), freshFolder()];
  const printed = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { cwd: ROOT }, (_error, _stdout, stderr) => resolve(stderr));
  });
  const lines = printed.trimEnd().split("\n");
  const fromMessage = lines.slice(lines.findIndex((line) => /^\w*(Error|Rejection)\b/.test(line)));
  expect(fromMessage[0]).toContain(words);
  expect(fromMessage.length).toBeLessThan(SCREEN_LINES);
});

test("programs, JSON and loggers still get the fields that are not printed", () => {
  const refusal = localRefusal("TRANSIENT", "no answer");
  const attempts = [{ address: "a:1", reason: "TRANSIENT", message: "m", elapsedMs: 1 }] as const;
  const error = notApplied(refusal, attempts);
  const copies: unknown[] = [error, Object.assign({}, error), JSON.parse(JSON.stringify(error))];
  for (const copy of [...copies, pino.stdSerializers.err(error)]) {
    expect(copy).toMatchObject({ attempts, refusal: { reason: "TRANSIENT" } });
  }
  expect(inspect(error)).toMatch(/^CoordinationError: no answer\n[^]*address: 'a:1'/);
  const twin = Object.defineProperties({}, Object.getOwnPropertyDescriptors(error));
  expect(Object.assign(twin, { attempts: [] })).toMatchObject({ attempts: [] });
  expect(error.attempts).toBe(attempts);
  expect(() => Object.assign(Object.freeze(error), { attempts: [] })).toThrow(TypeError);
});
