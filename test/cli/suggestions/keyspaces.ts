// Suggestions that create or change a keyspace, or show its ranges.
import { readFileSync } from "node:fs";
import { expect, onTestFinished, vi } from "vitest";
import { checkServable, missingKeyspace } from "../../../src/cli/verbs/sidecar/checks.ts";
import type { CliError } from "../../../src/cli/messages/failure.ts";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import type { Desk, Scenario } from "./desk.ts";

const MAP_PAGE = new URL("../../../src/directory/console/map-page.tsx", import.meta.url);
const ONE_DISK = "--replicas 2 --min-in-sync 1 --placement auto";

async function expectOwners(desk: Desk, message: string, rangeCount: number): Promise<void> {
  await desk.join("a");
  await desk.follow(message);
  await desk.expectServed({ a: rangeCount });
}

/** Follows the message's advice, after which the message is gone. */
async function expectTwoDisks(desk: Desk, message: () => Promise<string>): Promise<void> {
  await desk.keyspace(ONE_DISK, "a", "b");
  await desk.follow(await message());
  expect(await desk.field("minInSync", "keyspace show kv")).toBe("2");
  expect(await message()).not.toContain("keyspace update");
}

/** The error and the warnings of `ensureKeyspace`. */
async function ensured({ placed }: Desk, options: KeyspaceOptions): Promise<string> {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  warn.mockClear();
  const call = placed.cadastre.ensureKeyspace("kv", options);
  const error = await placed.run(call.then(() => "").catch(String));
  return [error, ...warn.mock.calls.map(([warning]) => String(warning))].join("\n");
}

function refusalOf(check: () => void): string {
  try {
    check();
    return "";
  } catch (error) {
    return String((error as CliError).remedy);
  }
}

async function sidecarRefusal({ placed }: Desk): Promise<string> {
  const { keyspaces } = await placed.run(placed.client.keyspaces.listKeyspaces({}));
  return refusalOf(() => checkServable(there(keyspaces[0])));
}

const UNAPPLIED: readonly KeyspaceOptions[] = [
  { leaseMs: 30_000 },
  { placement: "manual" },
  { reassignAfterMs: 5_000 },
  { requiredLabels: { disk: "ssd", rack: "r 1" } },
  { requiredLabels: {} },
  { repairAfterMs: 0 },
  { tenantSeparator: "/" },
  { balanceBy: "load" },
  { splitBytes: 2 ** 33 },
];

export const KEYSPACE_SCENARIOS: readonly Scenario[] = [
  ...["keyspace list", "route k", "range list kv"].map((line): Scenario => ({
    kind: "keyspace create --placement",
    claim: `${line} without a keyspace: its ranges get an owner`,
    play: async (desk) => expectOwners(desk, await desk.read(line), 1),
  })),
  {
    kind: "keyspace create --data --placement --split-at",
    claim: "the empty console: its ranges get an owner",
    play: (desk) => expectOwners(desk, readFileSync(MAP_PAGE, "utf8"), 4),
  },
  {
    kind: "keyspace create --data --kind --placement",
    claim: "a sidecar without its keyspace: it can serve the new one",
    async play(desk) {
      await expectOwners(desk, String(missingKeyspace("kv").remedy), 64);
      expect(await sidecarRefusal(desk)).toBe("");
    },
  },
  ...["keyspace show kv", "status"].map((line): Scenario => ({
    kind: "keyspace update --placement",
    claim: `${line} with manual placement: the cluster grants the ranges`,
    async play(desk) {
      await desk.keyspace("--split-at m");
      await expectOwners(desk, await desk.read(line), 2);
    },
  })),
  {
    kind: "keyspace update --placement",
    claim: "a sidecar of a manual keyspace: it can serve it",
    async play(desk) {
      await desk.keyspace("--data none");
      await expectOwners(desk, await sidecarRefusal(desk), 1);
      expect(await sidecarRefusal(desk)).toBe("");
    },
  },
  ...["status", "keyspace create kv --if-not-exists --replicas 2 --min-in-sync 2"].map(
    (line): Scenario => ({
      kind: "keyspace update --min-in-sync",
      claim: `${line}: writes need two disks`,
      async play(desk) {
        if (line !== "status") return await expectTwoDisks(desk, () => desk.read(line));
        await desk.keyspace("--replicas 3 --min-in-sync 1 --placement auto", "a", "b", "c");
        await desk.follow(await desk.read(line));
        expect(await desk.field("minInSync", "keyspace show kv")).toBe("2");
      },
    }),
  ),
  {
    kind: "keyspace update --min-in-sync",
    claim: "ensureKeyspace with a higher minimum: it succeeds",
    play: (desk) => expectTwoDisks(desk, () => ensured(desk, { minInSync: 2 })),
  },
  ...[1, 3].map((replicas): Scenario => ({
    kind: "keyspace update --replicas",
    claim: `ensureKeyspace with replicas ${replicas} that were left out at first: it succeeds`,
    async play(desk) {
      await desk.keyspace("--placement auto");
      await desk.follow(await ensured(desk, { replicas }));
      expect(await ensured(desk, { replicas })).toBe("");
    },
  })),
  ...UNAPPLIED.map((options): Scenario => ({
    kind: "keyspace update",
    claim: `ensureKeyspace did not apply ${JSON.stringify(options)}: it is applied`,
    async play(desk) {
      await desk.keyspace("--placement auto --replicas 3 --require-label disk=hdd");
      const line = there(/`cadastre (.*?)`/.exec(await ensured(desk, options))?.[1]);
      desk.hasFoundCommand = true;
      await desk.must(line);
      const { keyspaces } = await desk.placed.run(desk.placed.client.keyspaces.listKeyspaces({}));
      const { leaseDurationMs: leaseMs, requiredLabels = {}, ...others } = there(keyspaces[0]);
      const actual = { ...others, leaseMs, requiredLabels };
      expect(actual).toEqual({ ...actual, ...options });
    },
  })),
  {
    kind: "keyspace show",
    claim: "keyspace create: it shows the owners",
    async play(desk) {
      await desk.join("a");
      const message = await desk.read("keyspace create kv --placement auto");
      await desk.expectServed({ a: 1 });
      expect(await desk.follow(message)).toMatch(/OWNER +RANGES\na +1/);
    },
  },
  {
    kind: "range list --unowned",
    claim: "keyspace show: it lists the ranges that need a grant",
    async play(desk) {
      await desk.keyspace("--split-at m");
      await desk.join("a");
      await desk.must("grant --range RANGE --to a");
      const listed = await desk.follow(await desk.read("keyspace show kv"), "-o json");
      expect(JSON.parse(listed)).toMatchObject({ ranges: [{ start: { utf8: "m" } }] });
    },
  },
  {
    kind: "range list --node",
    claim: "node show: it lists the node's ranges",
    async play(desk) {
      await desk.keyspace("--kind hash --data none --placement auto", "a", "b");
      const listed = await desk.follow(await desk.read("node show a"), "-o json");
      expect(new Set(listed.match(/"nodeId": ?"\w+"/g)).size).toBe(1);
      expect(listed).toMatch(/"nodeId": ?"a"/);
    },
  },
  {
    kind: "range list",
    claim: "etcd's lease: it shows the owners",
    async play(desk) {
      await desk.keyspace("", "owner-1");
      expect(await desk.follow(await desk.read("lease"), "kv")).toContain("owner-1");
    },
  },
  {
    kind: "keyspace delete",
    claim: "etcd's del: the keyspace is gone",
    async play(desk) {
      await desk.keyspace("--data none");
      await desk.follow(await desk.read("del"), "kv --yes");
      expect(await desk.read("keyspace list")).toContain("There are no keyspaces");
    },
  },
  {
    kind: "route",
    claim: "etcd's get: it shows a key's owner",
    async play(desk) {
      await desk.keyspace("", "owner-1");
      expect(await desk.follow(await desk.read("get"))).toContain("owner-1");
    },
  },
];
