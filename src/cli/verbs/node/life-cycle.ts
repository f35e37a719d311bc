// `cadastre node drain | undrain | remove`: taking a storage node out of service, for a while or
// for good.
import type { Command } from "commander";
import type { DescribeNodeAnswer, LossFallback, Move } from "../../../common/wire/api.ts";
import { asCoordinationError } from "../../../library/client/errors.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { listAllNodes, nodeNamed, unknownNodeError } from "../directory/nodes.ts";
import { parseName } from "../directory/options.ts";
import { notePartial } from "../directory/partial.ts";
import { CliError } from "../../messages/failure.ts";
import { afterChange, poll } from "../../messages/follow-up.ts";
import { addExamples } from "../../messages/help.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { type DrainProgress, oldCopiesText, stayingText, untilDrained } from "./drain-wait.ts";
import { fallbacksJson, fallbackText, findFallbacks } from "./fallbacks.ts";
import type { Revision } from "../../../common/base/brands.ts";
import type { CallOptions, Client } from "../../../library/client/index.ts";
import { listShardGroups } from "../directory/keyspaces.ts";

/** The most ranges that one look explains. The others have their turn at the next. */
const EXPLAINED_MAX = 5;

const WITH_OLD_COPIES = { allowPartial: true, countOldCopies: true } as const;

interface RemoveOptions {
  readonly acceptDataLoss?: boolean;
  readonly yes?: boolean;
}

export function registerLifeCycle(node: Command, context: CliContext, world: VerbWorld): void {
  const verb = (name: string, description: string): Command =>
    node.command(name).description(description).argument("<id>", "node id", parseName);
  const drain = verb(
    "drain",
    "Move a node's automatically placed ranges to other nodes, and assign it none until " +
      "`undrain`.",
  )
    .option(
      "--wait",
      "wait until it owns no range and has deleted its old copies; exit 4 if it cannot, or if it " +
        "gave unsaved state up",
    )
    .action((id: string, options: { readonly wait?: boolean }) =>
      drainNode(world, context, id, options.wait === true),
    );
  addExamples(drain, [{ run: "npx cadastre node drain n1 --wait", does: "before maintenance" }]);
  const undrain = verb(
    "undrain",
    "Let automatic placement give a drained node ranges again.",
  ).action((id: string) => undrainNode(world, context, id));
  addExamples(undrain, [{ run: "npx cadastre node undrain n1", does: "after maintenance" }]);
  const remove = verb("remove", "Remove a stopped node, and free its id for a new, empty disk.")
    .option(
      "--accept-data-loss",
      "let ranges whose only data is on this node fall back on an older copy, or start empty",
    )
    .option("--yes", "confirms --accept-data-loss")
    .action((id: string, options: RemoveOptions) => removeNode(world, context, id, options));
  addExamples(remove, [
    { run: "npx cadastre node remove n1", does: "a node that was drained and stopped" },
    { run: "npx cadastre node remove n1 --accept-data-loss --yes", does: "its disk is gone" },
  ]);
}

async function drainNode(
  world: VerbWorld,
  context: CliContext,
  nodeId: string,
  waits: boolean,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    nodeNamed((await listAllNodes(client, call)).nodes, nodeId);
    await client.ownership.drainNode({ nodeId }, call);
    const done = `${nodeId} is draining`;
    const describe = (): Promise<DescribeNodeAnswer> =>
      client.ownership.describeNode({ nodeId, ...WITH_OLD_COPIES, countUnflushed: true }, call);
    const isRunning = async (): Promise<boolean> =>
      nodeNamed((await listAllNodes(client, call)).nodes, nodeId).sessionOpen;
    const progress: DrainProgress = {
      nodeId,
      describe: () => poll(context, done, describe),
      isRunning: () => poll(context, done, isRunning),
      newDelays: delayFinder(client, call, nodeId),
    };
    const node = waits
      ? await untilDrained(world, context, progress)
      : await afterChange(done, describe());
    if (waits && node.rangesUnflushed) throw unflushedError(nodeId, node);
    const staying = stayingText(node);
    if (waits && staying !== undefined) {
      throw new CliError({
        message: `${nodeId} is draining, but keeps ${staying}`,
        exit: EXIT.conflict,
      });
    }
    const { oldCopies = 0, unavailableGroups } = node;
    const countJson = (count: number): string | null => (unavailableGroups ? null : String(count));
    context.print({
      json: () => ({
        nodeId,
        draining: node.draining,
        rangesMovable: countJson(node.rangesMovable),
        rangesWithoutTarget: countJson(node.rangesWithoutTarget),
        rangesLocal: countJson(node.rangesLocal),
        rangesManual: countJson(node.rangesManual),
        oldCopies: countJson(oldCopies),
        unavailableGroups,
      }),
      text: () =>
        waits && oldCopies > 0 ? stoppedText(nodeId, oldCopies) : drainText(nodeId, node),
    });
    notePartial(context, node);
  });
}

function unflushedError(nodeId: string, node: DescribeNodeAnswer): CliError {
  const ranges = countText(node.rangesUnflushed ?? 0, "range");
  const staying = stayingText(node);
  const state = staying === undefined ? "is drained, but" : `keeps ${staying}, and`;
  return new CliError({
    message: `${nodeId} ${state} gave up the unsaved state of ${ranges}: ${node.unflushedWhy}`,
    remedy: "its warnings name the ranges; fix the cause before you drain another node",
    exit: EXIT.conflict,
  });
}

function drainText(nodeId: string, node: DescribeNodeAnswer): string {
  if (node.unavailableGroups) return `${nodeId} is draining in the shards that answer.`;
  const staying = stayingText(node);
  if (node.rangesMovable === 0 && staying === undefined) {
    const { oldCopies = 0 } = node;
    if (oldCopies === 0) return `${nodeId} is drained.`;
    return `${nodeId} is draining: ${oldCopiesText(oldCopies)} to delete.`;
  }
  const moving = `${nodeId} is draining: ${countText(node.rangesMovable, "range")} to hand over.`;
  return staying === undefined ? moving : `${moving} It keeps ${staying}.`;
}

function stoppedText(nodeId: string, oldCopies: number): string {
  return (
    `${nodeId} has no ranges left, but it is stopped and still has ${oldCopiesText(oldCopies)}. ` +
    "Start it to have them deleted, or remove it and erase its disk."
  );
}

async function undrainNode(world: VerbWorld, context: CliContext, nodeId: string): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    nodeNamed((await listAllNodes(client, call)).nodes, nodeId);
    await client.ownership.drainNode({ nodeId, undrain: true }, call);
    const { draining } = await afterChange(
      `${nodeId} is undrained`,
      client.ownership.describeNode({ nodeId, allowPartial: true }, call),
    );
    const when = draining ? " once it is started again; its last process has shut down" : " again";
    context.print({
      json: () => ({ nodeId, draining }),
      text: () => `${nodeId} can be given ranges${when}.`,
    });
  });
}

async function removeNode(
  world: VerbWorld,
  context: CliContext,
  nodeId: string,
  { acceptDataLoss = false, yes = false }: RemoveOptions,
): Promise<void> {
  if (acceptDataLoss && !yes) {
    throw new CliError({
      message: `ranges whose data only ${nodeId} has would get an older copy, or start empty`,
      remedy: "add --yes if that data is permanently lost",
      exit: EXIT.conflict,
    });
  }
  await withConnection(world, context, async ({ client }, call) => {
    const { nodes } = await listAllNodes(client, call);
    const incarnation = nodes.find((node) => node.nodeId === nodeId)?.incarnation;
    let oldCopies = 0;
    const mayLose = acceptDataLoss && incarnation !== undefined;
    const fallbacks = mayLose ? await findFallbacks(client, { nodeId }, call) : [];
    if (incarnation === undefined) {
      // A forgotten node is not listed, but the cluster may still know its id.
      await client.ownership
        .removeNode({ nodeId, acceptDataLoss }, call)
        .catch((error: unknown) => {
          const { reason } = asCoordinationError(error);
          throw reason === "NOT_FOUND" || reason === "DENIED"
            ? unknownNodeError(nodes, nodeId)
            : error;
        });
    } else {
      // The count is only for the note below, so the removal does not depend on it.
      const described = client.ownership.describeNode({ nodeId, ...WITH_OLD_COPIES }, call);
      oldCopies = (await described.catch(() => undefined))?.oldCopies ?? 0;
      await client.ownership.removeNode({ nodeId, incarnation, acceptDataLoss }, call);
    }
    context.print({
      json: () => ({ nodeId, removed: true, ...fallbacksJson(fallbacks) }),
      text: () => [`Removed ${nodeId}. Its id is free.`, ...fallbacks.map(removalLine)].join("\n"),
    });
    if (oldCopies === 0) return;
    context.note(
      `The cluster has forgotten ${oldCopiesText(oldCopies)} on that node's disk. If the disk ` +
        "still exists, erase its store and its data directory before you use them again.",
    );
  });
}

function removalLine(fallback: LossFallback): string {
  const verb = fallback.nodeId === undefined ? "Starting empty" : "Falling back";
  return `${verb} in ${fallbackText(fallback)}.`;
}

// Tells the operator of `node drain --wait` why the drain stands still while a range waits for its
// next move, because its earlier moves have failed.

/** Returns a function that gives one line for each new delay of a range on the node. */
function delayFinder(client: Client, call: CallOptions, nodeId: string): () => Promise<string[]> {
  /** By range id: the last failure that was looked into. */
  const seenIds = new Map<string, Revision>();
  return async () => {
    const lines: string[] = [];
    try {
      const failures = await lastFailures(client, call, nodeId);
      const fresh = failures.filter(({ moveId, rangeId }) => seenIds.get(rangeId) !== moveId);
      for (const { moveId, rangeId } of fresh.slice(0, EXPLAINED_MAX)) {
        seenIds.set(rangeId, moveId);
        const { message, reason } = await client.ownership.explainRange({ rangeId }, call);
        if (reason === "retryDelayed") lines.push(`Range ${rangeId}: ${message}.`);
      }
    } catch (error) {
      // The wait does not depend on these lines, and reports an unavailable cluster by itself.
      asCoordinationError(error);
    }
    return lines;
  };
}

async function lastFailures(client: Client, call: CallOptions, nodeId: string): Promise<Move[]> {
  const byRange = new Map<string, Move>();
  for (const group of await listShardGroups(client, call)) {
    let afterMoveId: Revision | undefined;
    do {
      const { hasMore, moves } = await client.moves.listMoves({ group, afterMoveId }, call);
      for (const move of moves) {
        const isFailure = move.fromNodeId === nodeId && move.step === "aborted";
        if (isFailure) byRange.set(move.rangeId, move);
      }
      afterMoveId = hasMore ? moves.at(-1)?.moveId : undefined;
    } while (afterMoveId !== undefined);
  }
  return [...byRange.values()];
}
