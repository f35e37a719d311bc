// A server whose own name resolves to a loopback address, while the other servers are elsewhere.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { CliContext } from "../../../../src/cli/context.ts";
import { checkOwnName, loadServeConfig } from "../../../../src/cli/verbs/serve.ts";
import { markerOf } from "../../../../src/directory/storage/data-dir.ts";

const SERVERS = [1, 2, 3].map((id) => ({
  id,
  grpc: `db${id}:7400`,
  peer: `db${id}:7401`,
  http: `db${id}:7402`,
}));
const PROBLEM =
  "listen.peer: db1 resolves to the loopback address 127.0.1.1 on this machine, so the other " +
  "servers cannot connect; map db1 to its network address in /etc/hosts, or set " +
  'listen: {grpc: "0.0.0.0:7400", peer: "0.0.0.0:7401", http: "0.0.0.0:7402"}';

/** The warnings of server 1, where `db1` and `db2` have these addresses and `db3` has none. */
async function warningsOf(
  [db1, db2]: readonly [string, string],
  { peer, listed, hasStore = false }: { peer?: string; listed?: string; hasStore?: boolean } = {},
): Promise<readonly string[]> {
  const hosts = new Map(Object.entries({ db1, db2 }));
  const network = {
    addressOf: (host: string) => Promise.resolve(hosts.get(host)),
    interfaceAddresses: () => ["192.0.2.1"],
  };
  const dataDir = mkdtempSync(join(tmpdir(), "cadastre-own-name-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  if (hasStore) {
    mkdirSync(dirname(markerOf(dataDir)), { recursive: true });
    writeFileSync(markerOf(dataDir), "");
  }
  const servers = JSON.stringify(SERVERS).replace("db1:7401", listed ?? "db1:7401");
  const env: CliContext["env"] = { CADASTRE_CLUSTER_SERVERS: servers };
  const loaded = await loadServeConfig({ id: "1", dataDir, peer }, { env } as CliContext);
  return (await checkOwnName(loaded, network)).warnings;
}

test("a first start on loopback is refused, and a later one is warned of", async () => {
  await expect(warningsOf(["127.0.1.1", "192.0.2.2"])).rejects.toThrow(PROBLEM);
  expect(await warningsOf(["127.0.1.1", "192.0.2.2"], { hasStore: true })).toContain(PROBLEM);
});

test.each([
  ["the name has a network address", "192.0.2.1", "192.0.2.2", "db1:7401"],
  ["the others are on loopback too", "127.0.1.1", "127.0.1.2", "db1:7401"],
  ["the others are on this machine", "127.0.1.1", "192.0.2.1", "db1:7401"],
  ["it listens on all interfaces", "127.0.1.1", "192.0.2.2", "0.0.0.0:7401"],
  ["it is told to listen on loopback", "127.0.1.1", "192.0.2.2", "127.0.0.1:7401"],
])("a server starts if %s", async (_name, db1, db2, peer) => {
  expect((await warningsOf([db1, db2], { peer })).join()).not.toContain("resolves");
});

test("a listed wildcard prevents a first start only if a server is elsewhere", async () => {
  const [listed, words] = ["0.0.0.0:7401", "cannot dial server 1 at 0.0.0.0:7401"];
  await expect(warningsOf(["192.0.2.1", "192.0.2.2"], { listed })).rejects.toThrow(words);
  expect((await warningsOf(["192.0.2.1", "192.0.2.1"], { listed })).join()).toContain(words);
  const later = await warningsOf(["192.0.2.1", "192.0.2.2"], { listed, hasStore: true });
  expect(later.filter((one) => one.includes(words))).toHaveLength(1);
});
