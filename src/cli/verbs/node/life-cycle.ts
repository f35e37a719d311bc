// `cadastre node drain | undrain | remove`: taking a storage node out of service, for a while or
// for good.
import type { Command } from "commander";
import type { DescribeNodeAnswer } from "../../../common/wire/api.ts";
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

const POLL_MS = 200;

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
    .option("--wait", "wait until it owns no range; exit 4 if some cannot be moved")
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
      "let ranges whose only data is on this node start empty elsewhere",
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
      client.ownership.describeNode({ nodeId, allowPartial: true }, call);
    const node = waits
      ? await untilDrained(world, nodeId, () => poll(context, done, describe))
      : await afterChange(done, describe());
    const staying = stayingText(node);
    if (waits && staying !== undefined) {
      throw new CliError({
        message: `${nodeId} is draining, but keeps ${staying}`,
        exit: EXIT.conflict,
      });
    }
    const { unavailableGroups } = node;
    const countJson = (count: number): string | null => (unavailableGroups ? null : String(count));
    context.print({
      json: () => ({
        nodeId,
        draining: node.draining,
        rangesMovable: countJson(node.rangesMovable),
        rangesWithoutTarget: countJson(node.rangesWithoutTarget),
        rangesLocal: countJson(node.rangesLocal),
        rangesManual: countJson(node.rangesManual),
        unavailableGroups,
      }),
      text: () => {
        if (unavailableGroups) return `${nodeId} is draining in the shards that answer.`;
        if (node.rangesMovable === 0 && staying === undefined) return `${nodeId} is drained.`;
        const left = countText(node.rangesMovable, "range");
        const moving = `${nodeId} is draining: ${left} to hand over.`;
        return staying === undefined ? moving : `${moving} It keeps ${staying}.`;
      },
    });
    notePartial(context, node);
  });
}

/** Two looks in a row: a plan that was made before the drain may still grant the node a range. */
async function untilDrained(
  world: VerbWorld,
  nodeId: string,
  describe: () => Promise<DescribeNodeAnswer>,
): Promise<DescribeNodeAnswer> {
  for (let emptyLooks = 0; ;) {
    const node = await describe();
    if (!node.draining) {
      throw new CliError({
        message: `${nodeId} was undrained in the meantime`,
        remedy: "drain it again",
        exit: EXIT.conflict,
      });
    }
    emptyLooks = node.rangesMovable === 0 ? emptyLooks + 1 : 0;
    if (emptyLooks === 2) return node;
    await world.sleep(POLL_MS);
  }
}

/** What a drain does not move, each with its remedy; undefined: nothing. */
function stayingText(node: DescribeNodeAnswer): string | undefined {
  const parts = [
    [node.rangesWithoutTarget, "that no other node may take (start one)"],
    [
      node.rangesLocal,
      "with local data that it has no mover for (they wait for it while it is stopped)",
    ],
    [
      node.rangesManual,
      "of manual keyspaces (move them with `cadastre move start` or `cadastre grant --hand-over`)",
    ],
  ] as const;
  const texts = parts
    .filter(([count]) => count > 0)
    .map(([count, why]) => `${countText(count, "range")} ${why}`);
  return texts.length === 0 ? undefined : texts.join(", and ");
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
      message: `ranges whose data only ${nodeId} has would start empty on other nodes`,
      remedy: "add --yes if that data is permanently lost",
      exit: EXIT.conflict,
    });
  }
  await withConnection(world, context, async ({ client }, call) => {
    const { nodes } = await listAllNodes(client, call);
    const incarnation = nodes.find((node) => node.nodeId === nodeId)?.incarnation;
    if (incarnation === undefined) {
      // A forgotten node is not listed, but the cluster may still know its id.
      await client.ownership.removeNode({ nodeId }, call).catch((error: unknown) => {
        const { reason } = asCoordinationError(error);
        throw reason === "NOT_FOUND" || reason === "DENIED"
          ? unknownNodeError(nodes, nodeId)
          : error;
      });
    } else await client.ownership.removeNode({ nodeId, incarnation, acceptDataLoss }, call);
    context.print({
      json: () => ({ nodeId, removed: true }),
      text: () => `Removed ${nodeId}. Its id is free.`,
    });
  });
}
