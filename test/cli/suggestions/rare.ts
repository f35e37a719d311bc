// Suggestions of the console, and of messages that need a rare situation. The words come from the
// source, and the scenario sets up as much of the situation as the command acts on.
import { readFileSync } from "node:fs";
import { expect } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { commandLine } from "../../../src/common/base/text/command-line.ts";
import { findingText } from "../../../src/directory/balancer/explain/balancing.ts";
import { parkedText } from "../../../src/directory/balancer/explain/crashes.ts";
import { problemsOf } from "../../../src/directory/health/problems.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import { there } from "../../kit/there.ts";
import { type Desk, LEASE_END_MS, type Scenario } from "./desk.ts";

const AUTO = "--placement auto --data none";

/** The quoted commands of a source file. Each of its inserted values becomes `value`. */
function saidIn(file: string, value = ""): string {
  const source = readFileSync(new URL(`../../../src/${file}`, import.meta.url), "utf8");
  const code = source.replaceAll(/^\s*(\/\/|\/?\*).*$/gm, "").replaceAll(/["`] \+\s+["`]/g, "");
  return code.replaceAll("\\`", "`").replaceAll(/\$\{\w+\}/g, value);
}

const rangeOf = (desk: Desk): string => there(desk.values.get("RANGE"));

/** A command that only shows something. `message` runs after node a has got the range of kv. */
function shows(kind: string, message: (desk: Desk) => string | Promise<string>, shown: RegExp) {
  return {
    kind,
    claim: `its message: it shows ${shown.source}`,
    async play(desk: Desk) {
      await desk.keyspace("--placement auto --balance-by load", "a");
      expect(await desk.read(desk.commandIn(await message(desk)))).toMatch(shown);
    },
  };
}

export const RARE_SCENARIOS: readonly Scenario[] = [
  shows("node can-stop", () => commandLine("node can-stop", ["a"]), /\ba\b.*copy/),
  shows("range history", (desk) => commandLine("range history", [rangeOf(desk)]), /granted/),
  shows(
    "top keys --keyspace",
    () => commandLine("top keys", [], { keyspace: "kv" }),
    /^kv: 0 requests/,
  ),
  shows("range list --all", () => commandLine("range list", ["kv"], { all: true }), /1\.\d+\.0/),
  shows("range list --limit", () => commandLine("range list", ["kv"], { limit: 5 }), /1\.\d+\.0/),
  shows("balancer plan", (desk) => desk.read("explain range RANGE"), /kv, by load/),
  shows("keyspace list", () => saidIn("cli/archive/owners.ts"), /^kv /m),
  shows("range check", () => saidIn("library/replication/store/kept-copies.ts"), /Checked 1 node/),
  shows("explain error", (desk) => desk.read("explain error BOGUS"), /STALE_EPOCH/),
  shows("certs", () => saidIn("common/tls/tls-files.ts"), /issue/),
  shows("certs issue --help", () => saidIn("cli/verbs/certs/certs.ts"), /--role/),
  {
    kind: "certs init --dir --servers",
    claim: "a server without TLS beyond loopback: it gets its file of credentials",
    async play(desk) {
      const made = await desk.follow(
        commandLine("certs init", [], { dir: "certs", servers: "s1,s2" }),
      );
      expect(made).toContain("server-1.creds");
    },
  },
  {
    kind: "certs issue --dir --host --role",
    claim: "a router without TLS beyond loopback: it gets its file of credentials",
    async play(desk) {
      await desk.must("certs init --dir certs");
      expect(await desk.follow(saidIn("cli/flags/consent.ts"))).toContain("router.creds");
    },
  },
  {
    kind: "backup status",
    claim: "status after a restore: it says what grants wait for",
    async play(desk) {
      await desk.keyspace(`${AUTO} --lease 10m`, "a");
      const backup = await backupOf(desk.placed.cluster);
      await desk.placed.kill("a");
      await restore(desk.placed.cluster, backup);
      await desk.placed.pass(2_000);
      const [problem] = problemsOf([{ kind: "restoreWaits", subject: "leases", cause: "" }]);
      expect(await desk.read(desk.commandIn(there(problem).remedy))).toMatch(/wait/);
    },
  },
  {
    kind: "grant --dry-run --range --to",
    claim: "the console's page of a range: it names the grant, and makes none",
    async play(desk) {
      await desk.keyspace("--data none", "a", "b");
      const options = { range: rangeOf(desk), to: "b", "dry-run": true };
      expect(await desk.follow(commandLine("grant", [], options))).toMatch(/\bb\b/);
      await desk.placed.pass(LEASE_END_MS);
      await desk.expectServed({ a: 1 });
    },
  },
  {
    kind: "grant --range --to",
    claim: "explain range of a parked range: it gets an owner now",
    async play(desk) {
      await desk.keyspace("--data none");
      await desk.join("NODE");
      const suspects = { parkedMs: 20_000, rangeIds: [rangeOf(desk)], victimIds: ["a", "b"] };
      await desk.follow(parkedText(suspects as never));
      await desk.expectServed({ NODE: 1 });
    },
  },
  {
    kind: "split",
    claim: "the plan with a hot tenant: the tenant is parted",
    async play(desk) {
      await desk.keyspace(`${AUTO} --tenant-separator /`, "a");
      await desk.follow(findingText({ kind: "hotTenant", rangeId: "" }), "RANGE --at acme/m --yes");
      await desk.expectServed({ a: 2 });
    },
  },
  {
    kind: "import",
    claim: "keyspace create with too many keys: a map of that size is taken",
    async play(desk) {
      const keys = Array.from({ length: 10_001 }, (_, at) => `k${10_000 + at}`);
      const message = await desk.read(`keyspace create kv --split-at ${keys.join()}`);
      const rows = ["", ...keys].map((start, at) =>
        JSON.stringify({ start, end: keys[at] ?? null }),
      );
      desk.input = rows.join("\n");
      await desk.follow(message, "map --keyspace kv --apply");
      expect(await desk.field("rangeCount", "keyspace list")).toBe("10002");
    },
  },
  {
    kind: "keyspace update --min-in-sync --replicas",
    claim: "an update whose copies were not built: both settings hold once they are",
    async play(desk) {
      await desk.keyspace("--placement auto", "a", "b", "c");
      await desk.follow(commandLine("keyspace update", ["kv"], { replicas: 3, "min-in-sync": 2 }));
      await desk.placed.pass(LEASE_END_MS);
      expect(await desk.field("minInSync", "keyspace list")).toBe("2");
    },
  },
  {
    kind: "move start --from",
    claim: "range check with a copy that differs: another node takes its place",
    async play(desk) {
      await desk.keyspace("--replicas 2 --min-in-sync 1", "a", "NODE");
      await desk.join("c");
      await desk.follow(saidIn("cli/verbs/move/range-check.ts"), "RANGE --to c --wait");
      const [range] = await desk.placed.ranges();
      expect(there(range).descriptor.replicas.map(({ nodeId }) => nodeId)).toEqual(["a", "c"]);
    },
  },
  {
    kind: "node re-onboard --range",
    claim: "an accepted loss beside a complete copy: that node serves the range",
    async play(desk) {
      await desk.keyspace("--placement manual", "a", "b");
      await desk.lose("a");
      await desk.confirm(commandLine("node re-onboard", ["b"], { range: rangeOf(desk) }));
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "cluster add --voter",
    claim: "status with a listed server that is no member: it votes",
    async play(desk) {
      desk.placed.cluster.join(2 as ServerId);
      const message = saidIn("directory/health/server-list.ts", "server-2:1");
      const voters = { voterServerIds: [1, 2] };
      const changed: unknown = JSON.parse(await desk.follow(message, "-o json"));
      expect(changed).toMatchObject({ groups: [voters, voters] });
    },
  },
  {
    kind: "shard split",
    claim: "the log of a server whose setting asks for more shards: there is one more",
    async play(desk) {
      await desk.keyspace(`${AUTO} --split-at m`, "a");
      const message = saidIn("directory/server/features/shards/shards-setting.ts");
      await desk.follow(message, "--keyspace kv --at m --wait --yes");
      expect(await desk.must("shard list")).toMatch(/^ *1 .*\n *2 /m);
    },
  },
  {
    kind: "shard move",
    claim: "a change of members for a placed shard: the shard gets those servers",
    cluster: { count: 5, shards: 2, shardReplicas: 3 },
    async play(desk) {
      await desk.placed.pass(3_000);
      await desk.must("shard enable --yes");
      const message = saidIn("cli/verbs/cluster/change-cluster.ts");
      await desk.follow(message, "--group 2 --to 1,2,5 --wait");
      expect(await desk.must("shard list")).toMatch(/^ *2 .*1, ?2, ?5/m);
    },
  },
];
