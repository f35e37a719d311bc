// Which servers and routers need --insecure. No port is opened here.
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, test } from "vitest";
import { checkServerConsent } from "../../../../src/cli/flags/consent.ts";
import { failureLine, failureOf } from "../../../../src/cli/messages/failure.ts";
import { loopbackBinding, type Resolve } from "../../../../src/common/tls/loopback.ts";
import { loadConfig, loadInsecure } from "../../../../src/directory/server/config/load.ts";
import { run } from "../../../cli/run-cli.ts";
import { COMMANDS } from "../../../kit/command-table.ts";

const NAMES: Readonly<Record<string, readonly string[]>> = {
  own: ["127.0.1.1"],
  six: ["::1", "127.0.0.1"],
  both: ["127.0.0.1", "192.0.2.1"],
  localhost: ["192.0.2.1"],
};
const resolve: Resolve = async (host) => {
  if (host === "unknown") throw new Error("ENOTFOUND");
  return (NAMES[host] ?? [host]).map((address) => ({ address }));
};
const LOOPBACK = { id: "1", "data-dir": "d", grpc: "own:1", peer: "own:2", http: "own:3" };

/** The checked configuration, or the line that the command prints. */
async function checked(flags: Record<string, string>, text = "", env = {}): Promise<unknown> {
  const loaded = loadConfig({ file: { name: "f", text }, env, flags: { ...LOOPBACK, ...flags } });
  if (!loaded.ok) return loaded.error.join();
  return checkServerConsent(loaded.value, resolve).then(
    ({ config }) => config,
    (error: unknown) => failureLine(failureOf(error)),
  );
}

test.each([
  ["127.0.0.1:1", "127.0.0.1:1"],
  ["127.255.0.9:0", "127.255.0.9:0"],
  ["[::1]:1", "[::1]:1"],
  ["[0:0:0:0:0:0:0:1]:1", "[0:0:0:0:0:0:0:1]:1"],
  ["[::ffff:127.0.0.1]:1", "[::ffff:127.0.0.1]:1"],
  ["localhost:1", "localhost:1"],
  ...["0.0.0.0", "[::]", "[::ffff:0.0.0.0]", "[::ffff:192.0.2.1]", "128.0.0.1", "0", ""].map(
    (host) => [`${host}:1`, undefined],
  ),
])("%s is bound on loopback as %s", async (address = "", bound) => {
  expect(await loopbackBinding(address)).toBe(bound);
});

test("a name counts by all its addresses, and the address that was checked is bound", async () => {
  const hosts = ["own", "six", "both", "localhost", "unknown"];
  const bound = await Promise.all(hosts.map((host) => loopbackBinding(`${host}:1`, resolve)));
  expect(bound).toEqual(["127.0.1.1:1", "[::1]:1", undefined, undefined, undefined]);
  expect(await checked({})).toMatchObject({
    exposure: "loopback",
    listen: { peer: "127.0.1.1:2" },
  });
});

test.each(["grpc", "peer", "http"])(
  "listen.%s needs the consent until TLS is required",
  async (kind) => {
    const open = { [kind]: "0.0.0.0:9" };
    expect(await checked(open)).toMatch(
      new RegExp(`listen.${kind} 0.0.0.0:9.*certs init.*--insecure`),
    );
    for (const mode of ["accept", "prefer"]) {
      const flags = { ...open, credentials: "c", "tls-mode": mode };
      expect(await checked(flags)).toMatch(new RegExp(`tls.mode is ${mode}.*require.*--insecure`));
      expect(await checked({ ...flags, insecure: "true" })).toHaveProperty("exposure", "open");
    }
    for (const insecure of ["true", "false"]) {
      expect(await checked({ ...open, insecure, credentials: "c" })).not.toHaveProperty("exposure");
    }
  },
);

test("the file and the variable give the consent, also on loopback", async () => {
  expect(await checked({}, "insecure: true")).toHaveProperty("exposure", "open");
  expect(await checked({}, "", { CADASTRE_INSECURE: "1" })).toHaveProperty("exposure", "open");
  const withdrawn = await checked({ grpc: "[::]:9" }, "insecure: true", { CADASTRE_INSECURE: "0" });
  expect(withdrawn).toContain("--insecure");
  expect(
    ["1", "0", "", "maybe"].map((CADASTRE_INSECURE) => loadInsecure({ CADASTRE_INSECURE }, false)),
  ).toMatchObject([
    { value: true },
    { value: false },
    { value: false },
    { error: ['insecure (CADASTRE_INSECURE): must be true or false, not "maybe"'] },
  ]);
});

test.each([
  [[1, 2, 3], "`cadastre certs init --dir certs --servers s1,s2,s3` once"],
  [[1, 2, 5], "`cadastre certs issue server-1 --dir certs --role peer --host s1`"],
])("the refusal of the servers %j has the commands for their hosts", async (ids, command) => {
  const servers = ids.map((id) => ({ id, grpc: `s${id}:1`, peer: `s${id}:2`, http: `s${id}:3` }));
  const line = await checked({ grpc: "[::]:1" }, JSON.stringify({ cluster: { servers } }));
  expect(line).toContain(command);
  expect(line).toContain("`--credentials certs/server-1.creds`");
});

// No machine has the address 192.0.2.1, so nothing could listen there if the check were missing.
const SERVER = "--id 1 --data-dir DIR --grpc 192.0.2.1:1 --peer 127.0.0.1:0 --http 127.0.0.1:0";

test.each([
  `serve ${SERVER}`,
  `backup restore none.backup --generation 2 ${SERVER}`,
  `cluster rebuild --generation 2 ${SERVER}`,
  "router --endpoints 127.0.0.1:1 --listen 192.0.2.1:1",
  "router --endpoints 127.0.0.1:1 --listen 127.0.0.1:1 --http 192.0.2.1:1",
])("%s is refused in one line, and writes nothing", async (line) => {
  const dir = path.join(tmpdir(), `cadastre-consent-${process.pid}`);
  const { exitCode, stderr } = await run(line.replace("DIR", dir).split(" "), COMMANDS);
  expect(stderr).toMatch(/^cadastre: .*192.0.2.1:1.*--credentials.*CADASTRE_INSECURE=1\.\n$/);
  expect([exitCode, existsSync(dir)]).toEqual([2, false]);
});
