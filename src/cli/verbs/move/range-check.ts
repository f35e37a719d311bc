// `cadastre range check`: compares the map with what the storage nodes say they hold.
// The nodes answer with their next check-in, so the command polls until all have.
import type { Command } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { CheckFinding, NodeCheck } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { parseWaitMs } from "../../flags/arguments.ts";
import type { CliContext } from "../../context.ts";
import { KeyspaceKinds, type KindOf } from "../directory/keyspace-kinds.ts";
import { addExamples } from "../../messages/help.ts";
import { spanJson, spanText } from "../../render/keys.ts";
import { countText, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { listShardGroups } from "../directory/keyspaces.ts";
import { poll } from "../../messages/follow-up.ts";

const POLL_MS = 200;
/** Comparing data reads all of it. A node that dies meanwhile is not waited for. */
const DATA_WAIT_MS = 3_600_000;
const NOTE_AFTER_MS = 5_000;

interface CheckOptions {
  readonly data?: boolean;
  readonly wait?: number;
}

/** What each finding about a copy says in the table, and once below it. */
const COPY_FINDINGS: Readonly<Record<string, readonly [cell: string, advice: string]>> = {
  dataDiffers: [
    "its data differs from the owner's",
    "Find out which copy is right. `cadastre move start --from NODE` replaces a replica; without " +
      "a spare node, restart its node with an empty store (see docs/reference/replication.md).",
  ],
  dataUnchecked: [
    "its data was not compared",
    "A copy is compared only if its range keeps its owner meanwhile, and both nodes reach each " +
      "other. Run the check again.",
  ],
  keptCopy: [
    "a copy was set aside",
    "A copy set aside may hold acknowledged writes which the owner lacks; see " +
      "docs/reference/replication.md.",
  ],
};

const LEFTOVER_ADVICE =
  "The cluster never deletes data without a right, because the map may be what is wrong. If a " +
  "node was removed before it had deleted its old copies, docs/reference/nodes.md says how to " +
  "get rid of them.";

const NONE_CHECKED =
  "Checked no node, so nothing was compared. Only library nodes with a mover can be checked.";

const COLUMNS = ["NODE", "KEYSPACE", "RANGE", "SPAN", "FINDING"].map((title) => ({ title }));

const UNCHECKED: Readonly<Record<string, string>> = {
  awaited: "did not answer in time; check that it runs, or raise --timeout or --wait",
  unreachable: "has no session; start it",
  unsupported: "has no mover or is on Heartbeat, so it cannot report what it holds",
};

export function registerCheck(range: Command, context: CliContext, world: VerbWorld): void {
  const command = range
    .command("check")
    .description(
      "Compare the map with the data on the storage nodes. It deletes nothing. Exits 7 if they " +
        "differ, if a node with a mover could not be asked, or if no node was checked.",
    )
    .option("--data", "also compare the contents of each range's copies, which reads all the data")
    .option(
      "--wait <duration>",
      "how long to wait for the nodes (default: --timeout, or 1h with --data)",
      parseWaitMs,
    )
    .action((options: CheckOptions) => checkRanges(world, context, options));
  addExamples(command, [
    { run: "npx cadastre range check", does: "after a failure or a restore" },
    { run: "npx cadastre range check --data", does: "find copies that differ" },
  ]);
}

async function checkRanges(
  world: VerbWorld,
  context: CliContext,
  options: CheckOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const nodes = await collect(world, context, { client, call }, options);
    const findings = nodes.flatMap((node) => node.findings);
    const kinds = new KeyspaceKinds(client, call);
    await kinds.learn(findings.map(({ keyspace }) => keyspace));
    const isComplete = nodes.every(({ state }) => state === "reported" || state === "unsupported");
    const isAnyChecked = nodes.some(({ state }) => state === "reported");
    const ok = isComplete && isAnyChecked && findings.length === 0;
    context.print({
      json: () => ({
        ok,
        nodes: nodes.map(({ findingCount, nodeId, state }) => ({ nodeId, state, findingCount })),
        findings: findings.map(({ mapEpoch, nodeEpoch, rangeId, span, ...finding }) => ({
          ...finding,
          rangeId: rangeId ?? null,
          ...spanJson(span, kinds.kindOf(finding.keyspace)),
          mapEpoch: String(mapEpoch),
          nodeEpoch: String(nodeEpoch),
        })),
      }),
      text: () => reportLines(context, nodes, kinds.kindOf).join("\n"),
    });
    if (!ok) context.setExitCode(EXIT.unhealthy);
  });
}

async function collect(
  world: VerbWorld,
  context: CliContext,
  { call, client }: { readonly client: Client; readonly call: CallOptions },
  { data, wait }: CheckOptions,
): Promise<readonly NodeCheck[]> {
  const waitMs = wait ?? Math.max(context.options.timeoutMs, data === true ? DATA_WAIT_MS : 0);
  const groups = await listShardGroups(client, call);
  await Promise.all(groups.map((group) => client.moves.startCheck({ group, data }, call)));
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const checks = await poll(context, "the check has begun", () =>
      Promise.all(groups.map((group) => client.moves.getCheck({ group }, call))),
    );
    const nodes = byNode(checks.flatMap((check) => check.nodes));
    const awaitedCount = nodes.filter(({ state }) => state === "awaited").length;
    if (waitedMs >= waitMs || awaitedCount === 0) return nodes;
    if (waitedMs === NOTE_AFTER_MS) context.note(`waiting for ${countText(awaitedCount, "node")}`);
    await world.sleep(POLL_MS);
  }
}

/** A node has reported once it has to every shard. */
function byNode(checks: readonly NodeCheck[]): NodeCheck[] {
  const nodes = new Map<string, NodeCheck>();
  for (const check of checks) {
    const { findingCount = 0, findings = [], state } = nodes.get(check.nodeId) ?? {};
    nodes.set(check.nodeId, {
      nodeId: check.nodeId,
      state:
        Object.keys(UNCHECKED).find((one) => one === state || one === check.state) ?? check.state,
      findings: [...findings, ...check.findings],
      findingCount: findingCount + check.findingCount,
    });
  }
  return [...nodes.values()];
}

function reportLines(context: CliContext, nodes: readonly NodeCheck[], kindOf: KindOf): string[] {
  const rows = nodes.flatMap(({ findings }) =>
    findings.map((one) => {
      const span = spanText(one.span, kindOf(one.keyspace));
      return [one.nodeId, one.keyspace, one.rangeId ?? "-", span, findingText(one)];
    }),
  );
  const kinds = new Set(nodes.flatMap(({ findings }) => findings.map(({ kind }) => kind)));
  const total = nodes.reduce((sum, { findingCount }) => sum + findingCount, 0);
  const checkedCount = nodes.filter(({ state }) => state === "reported").length;
  const noun = kinds.has("dataUnchecked") ? "finding" : "difference";
  const found = total === 0 ? "no differences" : countText(total, noun);
  const shown = total > rows.length ? ` The first ${rows.length} are shown.` : "";
  return [
    ...(rows.length === 0 ? [] : tableLines(COLUMNS, rows, context.options)),
    ...nodes.flatMap(({ nodeId, state }) =>
      state === "reported" ? [] : [`${nodeId} ${UNCHECKED[state] ?? state}.`],
    ),
    ...[...kinds].flatMap((kind) => COPY_FINDINGS[kind]?.[1] ?? []),
    ...(kinds.has("dataWithoutRight") ? [LEFTOVER_ADVICE] : []),
    checkedCount === 0
      ? NONE_CHECKED
      : `Checked ${countText(checkedCount, "node")}: ${found}.${shown}`,
  ];
}

function findingText({ kind, mapEpoch, nodeEpoch }: CheckFinding): string {
  if (kind === "dataWithoutRight") return `data without a right (epoch ${nodeEpoch})`;
  if (kind === "rightWithoutData") return "a right without data";
  if (kind === "epochDiffers") return `epoch ${nodeEpoch} on the node, ${mapEpoch} in the map`;
  return COPY_FINDINGS[kind]?.[0] ?? kind;
}
