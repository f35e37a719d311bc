// `cadastre node list` shows the registered storage nodes and whose session is open. `cadastre
// node run` is a reference owner, for trying leases out. `cadastre node re-onboard` has a node
// begin anew with ranges whose data it does not have.
import path from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import type { NodeRecord, PartialAnswer } from "../../../common/wire/api.ts";
import { ADDRESSES_MAX } from "../../../common/wire/limits.ts";
import { parseEndpoints, parseWholeNumber } from "../../flags/arguments.ts";
import { freshNonce } from "../../../library/fence/process/fresh-nonce.ts";
import { watchLoopPauses } from "../../../library/fence/process/loop-pauses.ts";
import { OwnerClock } from "../../../library/fence/process/owner-clock.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import {
  allKeyspacesOption,
  checkLabels,
  listAllNodes,
  nodeStates,
  servedKeyspacesOption,
} from "../directory/nodes.ts";
import { gatherPairs, parseName } from "../directory/options.ts";
import { notePartial } from "../directory/partial.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { registerLifeCycle } from "./life-cycle.ts";
import { registerReOnboard } from "./re-onboard.ts";
import { type NodeWorld, runNode } from "./run-node.ts";
import { NodeStart } from "./node-start.ts";
import { labelsText, nodeCells, nodeStateJson } from "./node-text.ts";
import { registerShow } from "./show.ts";
import { headerJson } from "../../render/json.ts";
import { type Column, groupDigits, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { registerCanStop } from "../move/can-stop.ts";
import { EXIT } from "../../../common/wire/errors.ts";

/** This owner listens nowhere, and says so. */
const ADDRESS_DEFAULT = "localhost:1";

const COLUMNS: readonly Column[] = [
  { title: "NODE" },
  { title: "INCARNATION", align: "right" },
  { title: "SESSION" },
  { title: "RANGES", align: "right" },
  { title: "ZONE" },
  { title: "CAPACITY", align: "right" },
  { title: "ADDRESSES" },
  { title: "LABELS" },
  { title: "KEYSPACES" },
];

interface RunOptions {
  readonly zone?: string;
  readonly dataDir: string;
  readonly address?: readonly string[];
  readonly label?: Readonly<Record<string, string>>;
  readonly capacity?: number;
  readonly keyspace?: readonly string[];
  readonly allKeyspaces?: boolean;
  readonly keepOnExit?: boolean;
  readonly quiet?: boolean;
}

export function nodeCommand(
  world: VerbWorld,
  nodeWorld: NodeWorld = processNodeWorld(world),
): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const node = program
        .command("node")
        .description("List, show, drain and remove storage nodes, or run one.");
      addExamples(node, [
        { run: "npx cadastre node list", does: "list registered nodes" },
        {
          run: "npx cadastre node run n1 --keyspace demo --data-dir .node-1",
          does: "run a node to grant ranges to",
        },
      ]);
      const list = node
        .command("list")
        .description("List the registered storage nodes.")
        .action(() => listNodes(world, context));
      addExamples(list, [
        { run: "npx cadastre node list", does: "list nodes and their sessions" },
        { run: "npx cadastre node list -o json", does: "the same as JSON" },
      ]);
      registerShow(node, context, world);
      registerRun(node, context, world, nodeWorld);
      registerUpdate(node, context, world);
      registerLifeCycle(node, context, world);
      registerCanStop(node, context, world);
      registerReOnboard(node, context, world);
      registerAdopt(node, context, world);
    },
  };
}

function registerRun(
  node: Command,
  context: CliContext,
  world: VerbWorld,
  nodeWorld: NodeWorld,
): void {
  const run = node
    .command("run")
    .description(
      "Run a reference storage node that accepts and renews leases. It stores no data and " +
        "opens no port. It waits for the cluster, and for its id to become free. " +
        "Ctrl-C or SIGTERM hands its ranges over, or releases them.",
    )
    .argument("<id>", "node id, bound to the data directory", parseName)
    .requiredOption(
      "--data-dir <dir>",
      "directory for the node's identity and epochs; created if missing",
    )
    .option("--zone <name>", "zone that the node runs in", parseName)
    .option("--address <list>", "addresses to advertise to clients: host:port,...", parseEndpoints)
    .option("--label <name=value>", "node label; repeatable", gatherPairs)
    .option("--capacity <n>", "the node's capacity, in units of your choice", parseCapacity)
    .addOption(servedKeyspacesOption())
    .addOption(allKeyspacesOption())
    .option("--keep-on-exit", "on Ctrl-C, let the leases expire instead of releasing them")
    .option("--quiet", "do not print renewals")
    .action((id: string, options: RunOptions) => {
      const given = {
        nodeId: id,
        addresses: options.address ?? [ADDRESS_DEFAULT],
        zone: options.zone ?? "",
        labels: options.label ?? {},
        capacity: options.capacity ?? 0,
        keyspaces: options.allKeyspaces === true ? ("all" as const) : options.keyspace,
        dataDir: path.resolve(context.cwd, options.dataDir),
        keepOnExit: options.keepOnExit === true,
        quiet: options.quiet === true,
      };
      if (given.addresses.length > ADDRESSES_MAX) {
        throw usageError(`--address: at most ${ADDRESSES_MAX} addresses`);
      }
      checkLabels(given.labels, "--label");
      const start = new NodeStart(context);
      return start.withConnection(world, (connection) =>
        runNode(nodeWorld, context, { connection, start }, given),
      );
    });
  addExamples(run, [
    {
      run: "npx cadastre node run n1 --keyspace demo --zone a --data-dir .node-1",
      does: "run a node to grant ranges to",
    },
    {
      run: "npx cadastre node run n1 --all-keyspaces --data-dir .node-1 --quiet",
      does: "print changes only",
    },
  ]);
}

interface UpdateOptions extends Pick<RunOptions, "label" | "capacity"> {
  readonly removeLabel?: readonly string[];
  readonly reset?: boolean;
}

function registerUpdate(node: Command, context: CliContext, world: VerbWorld): void {
  const update = node
    .command("update")
    .description("Change a node's labels or capacity. The change outlasts the node's restarts.")
    .argument("<id>", "node id", parseName)
    .option("--label <name=value>", "label to set; repeatable", gatherPairs)
    .option("--remove-label <name>", "label to remove; repeatable", gatherLabelNames)
    .option("--capacity <n>", "the node's capacity, in units of your choice", parseCapacity)
    .option("--reset", "forget earlier updates; the node's own values return at its next start")
    .action((nodeId: string, options: UpdateOptions) => {
      const { label: setLabels, removeLabel: removeLabels, capacity, reset } = options;
      if ((setLabels ?? removeLabels ?? capacity ?? reset) === undefined) {
        throw usageError("nothing to change; give --label, --remove-label, --capacity or --reset");
      }
      checkLabels(setLabels ?? {}, "--label");
      return withConnection(world, context, async ({ client }, call) => {
        const request = { nodeId, setLabels, removeLabels, capacity, reset };
        const now = await client.ownership.updateNode(request, call);
        context.print({
          json: () => ({ nodeId, labels: now.labels, capacity: String(now.capacity) }),
          text: () =>
            `${nodeId} has capacity ${groupDigits(now.capacity)} and labels ` +
            `${labelsText(now.labels) ?? "(none)"}.`,
        });
      });
    });
  addExamples(update, [
    {
      run: "npx cadastre node update n1 --label disk=ssd --capacity 200",
      does: "after an upgrade",
    },
    { run: "npx cadastre node update n1 --remove-label disk", does: "remove a label" },
  ]);
}

function gatherLabelNames(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, parseName(text)];
}

export function parseCapacity(text: string): number {
  try {
    return parseWholeNumber(text, { min: 0, max: 1e15 - 1, what: "a capacity" });
  } catch {
    throw new InvalidArgumentError("Give a whole number, 0 or more.");
  }
}

async function listNodes(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { header, nodes, ...partial } = await listAllNodes(client, call);
    const states = await nodeStates(client, call);
    const rows = nodes.map((node) => nodeRow(node, states.get(node.nodeId), partial));
    context.print({
      json: () => ({
        header: headerJson(header),
        nodes: nodes.map((node) => nodeStateJson(node, states.get(node.nodeId), partial)),
        ...partial,
      }),
      text: () => tableLines(COLUMNS, rows, { color: context.options.color }).join("\n"),
    });
    notePartial(context, partial);
    if (nodes.length === 0) {
      context.note(
        "No storage node has registered. Start one: " +
          "cadastre node run ID --keyspace NAME --data-dir DIR",
      );
    }
  });
}

function nodeRow(node: NodeRecord, state: string | undefined, partial: PartialAnswer): string[] {
  const cells = nodeCells(node, state, partial);
  return [
    node.nodeId,
    String(node.incarnation),
    cells.session,
    cells.ranges,
    cells.zone,
    cells.capacity,
    cells.addresses,
    cells.labels,
    cells.keyspaces,
  ];
}

/** The store is loaded when a node is run, not with every command line. */
function processNodeWorld(world: VerbWorld): NodeWorld {
  return {
    catchInterrupt: () => world.catchInterrupt(),
    wallNow: () => world.wallNow(),
    clock: new OwnerClock(),
    timers: systemTimers,
    freshNonce,
    openNodeData: async (dataDir) => {
      const { openNodeData } = await import("../../../library/fence/stores/node-data.ts");
      return openNodeData(dataDir);
    },
    startRenewals: async (endpoints, tls) => {
      const { startRenewalThread } = await import("../../../library/fence/grpc/renewal-thread.ts");
      return startRenewalThread(endpoints, { tls });
    },
    watchPauses: watchLoopPauses,
    takeSeat: async (options) => {
      const { takeSeat } = await import("../../../library/fence/seat.ts");
      return takeSeat(options);
    },
  };
}

// `cadastre node adopt`: the operator states that the data of a node that waits to join belongs to
// this cluster after all. The node then records this cluster's lineage (law 49).

function registerAdopt(node: Command, context: CliContext, world: VerbWorld): void {
  const command = node
    .command("adopt")
    .description(
      "Let a storage node join whose data this cluster takes for another's. This deletes " +
        "nothing, but the cluster may later replace its copies that the map does not list.",
    )
    .argument("<id>", "node id", parseName)
    .option("--yes", "confirm that the node will never return to another cluster")
    .action((nodeId: string, { yes }: { readonly yes?: boolean }) =>
      withConnection(world, context, async ({ client }, call) => {
        await client.cluster.adoptNode({ nodeId, dryRun: yes !== true }, call);
        if (yes !== true) {
          throw new CliError({
            message: `${nodeId} could never return to another cluster, and may lose copies here`,
            remedy: "check the servers' volumes, or add --yes if its data belongs to this cluster",
            exit: EXIT.conflict,
          });
        }
        context.print({
          json: () => ({ nodeId }),
          text: () => `${nodeId} takes this cluster's lineage, and joins within a few seconds.`,
        });
      }),
    );
  addExamples(command, [
    { run: "npx cadastre node adopt n1 --yes", does: "while n1 runs and waits to join" },
  ]);
}
