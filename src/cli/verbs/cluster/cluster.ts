// `cadastre cluster`: who takes part, and how that is changed. members shows the servers and every
// replica of every group; transfer-leader moves a leadership; add, promote, remove and replace let
// servers come and go.
import type { Command } from "commander";
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { parseAddress, parseServerId, parseWholeNumber } from "../../flags/arguments.ts";
import {
  addServer,
  changeJson,
  type ChangeOptions,
  changeText,
  type ClusterChange,
  promoteServer,
  removeServer,
  replaceServer,
} from "./change-cluster.ts";
import { registerRaiseFleet } from "./fleet-version.ts";
import { OperatedCluster } from "./operated-cluster.ts";
import { membersJson, membersText, membersView } from "./members-view.ts";
import { moveJson, moveLeader, moveText } from "./move-leader.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { addExamples } from "../../messages/help.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { registerRebuild, registerRecover } from "../backup/backup.ts";

interface TransferOptions {
  readonly group: number;
  readonly to?: number;
}

export function clusterCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const cluster = program
        .command("cluster")
        .description("Show and change the cluster's membership and leaders.");
      addExamples(cluster, [
        { run: "npx cadastre cluster members", does: "list servers, leaders and replica lag" },
        {
          run: "npx cadastre cluster transfer-leader --group 1",
          does: "move a group's leadership",
        },
      ]);
      registerMembers(cluster, context, world);
      registerTransfer(cluster, context, world);
      registerAdd(cluster, context, world);
      registerPromote(cluster, context, world);
      registerRemove(cluster, context, world);
      registerReplace(cluster, context, world);
      registerRaiseFleet(cluster, context, world);
      registerRecover(cluster, context, world);
      registerRebuild(cluster, context);
    },
  };
}

function registerMembers(cluster: Command, context: CliContext, world: VerbWorld): void {
  const members = cluster
    .command("members")
    .description("List the servers and each group's replicas: role, voter status and lag.")
    .action(() => showMembers(world, context));
  addExamples(members, [
    { run: "npx cadastre cluster members", does: "includes servers that are down" },
    { run: "npx cadastre cluster members -o json", does: "the same as JSON" },
  ]);
}

function registerTransfer(cluster: Command, context: CliContext, world: VerbWorld): void {
  const transfer = cluster
    .command("transfer-leader")
    .description(
      "Transfer a group's leadership to another server, and wait until the new leader is " +
        "ready. It stays the leader for five minutes, unless it stops or fails.",
    )
    .requiredOption(
      "--group <g>",
      "Raft group: 0 is the root group, 1 and up are metadata shards",
      parseGroup,
    )
    .option(
      "--to <server>",
      "id of the new leader (default: the most up-to-date voter)",
      parseServerId,
    )
    .action((options: TransferOptions) => transferLeader(world, context, options));
  addExamples(transfer, [
    {
      run: "npx cadastre cluster transfer-leader --group 1",
      does: "to the most up-to-date voter",
    },
    {
      run: "npx cadastre cluster transfer-leader --group 0 --to 2",
      does: "the root group, to server 2",
    },
  ]);
}

interface ChangeFlags {
  readonly dryRun?: boolean;
  readonly group?: number;
}

function registerAdd(cluster: Command, context: CliContext, world: VerbWorld): void {
  const add = cluster
    .command("add")
    .description("Add a new server, started with cluster.join, as a learner of every group.")
    .argument("<address>", "the new server's client address", parseAddress)
    .option("--voter", "wait until it has caught up, then promote it to voter")
    .option(
      "--group <g>",
      "change only this group (default: every group and the server list)",
      parseGroup,
    )
    .option("--dry-run", "show what would happen, and change nothing")
    .action((address: string, options: ChangeFlags & { readonly voter?: boolean }) =>
      changeCluster(world, context, options, (one, how) =>
        addServer(one, address, { ...how, asVoter: options.voter === true }),
      ),
    );
  addExamples(add, [
    { run: "npx cadastre cluster add 10.0.0.4:7400", does: "add a non-voting learner" },
    { run: "npx cadastre cluster add 10.0.0.4:7400 --voter", does: "add and promote in one step" },
  ]);
}

function registerPromote(cluster: Command, context: CliContext, world: VerbWorld): void {
  const promote = cluster
    .command("promote")
    .description("Promote a learner to voter in all of its groups. Fails while the learner lags.")
    .argument("<server>", "server id", parseServerId)
    .option(
      "--group <g>",
      "change only this group (default: every group and the server list)",
      parseGroup,
    )
    .option("--dry-run", "show what would happen, and change nothing")
    .action((id: number, options: ChangeFlags) =>
      changeCluster(world, context, options, (one, how) => promoteServer(one, id as ServerId, how)),
    );
  addExamples(promote, [
    { run: "npx cadastre cluster promote 4", does: "make the learner a voter" },
  ]);
}

function registerRemove(cluster: Command, context: CliContext, world: VerbWorld): void {
  const remove = cluster
    .command("remove")
    .description("Remove a server permanently from every group and from the cluster.")
    .argument("<server>", "server id", parseServerId)
    .option(
      "--group <g>",
      "change only this group (default: every group and the server list)",
      parseGroup,
    )
    .option("--dry-run", "show what would happen, and change nothing")
    .action((id: number, options: ChangeFlags) =>
      changeCluster(world, context, options, (one, how) => removeServer(one, id as ServerId, how)),
    );
  addExamples(remove, [
    { run: "npx cadastre cluster remove 2 --dry-run", does: "check that a quorum would remain" },
    { run: "npx cadastre cluster remove 2", does: "move its leaderships, then remove it" },
  ]);
}

function registerReplace(cluster: Command, context: CliContext, world: VerbWorld): void {
  const replace = cluster
    .command("replace")
    .description("Replace a lost or quarantined server with a new one.")
    .argument("<server>", "id of the server to remove", parseServerId)
    .argument(
      "<address>",
      "client address of the new server, started with cluster.join",
      parseAddress,
    )
    .option(
      "--group <g>",
      "change only this group (default: every group and the server list)",
      parseGroup,
    )
    .option("--dry-run", "show what would happen, and change nothing")
    .action((id: number, address: string, options: ChangeFlags) =>
      changeCluster(world, context, options, (one, how) =>
        replaceServer(one, id as ServerId, address, how),
      ),
    );
  addExamples(replace, [
    {
      run: "npx cadastre cluster replace 2 10.0.0.4:7400",
      does: "add a voter and remove server 2",
    },
  ]);
}

/** Bringing a server up takes as long as its snapshot needs. */
const CHANGE_TIMEOUT_MS_MIN = 120_000;

async function changeCluster(
  world: VerbWorld,
  context: CliContext,
  options: ChangeFlags,
  run: (cluster: OperatedCluster, how: ChangeOptions) => Promise<ClusterChange>,
): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const onStep = (text: string): void => context.note(text);
    const cluster = new OperatedCluster(connection, {
      timeoutMs: Math.max(context.options.timeoutMs, CHANGE_TIMEOUT_MS_MIN),
      nowMs: nowOf(world),
      sleep: (ms) => world.sleep(ms),
      onWait: (reason) => onStep(`waiting: ${reason}`),
    });
    const change = await run(cluster, {
      dryRun: options.dryRun === true,
      onlyGroup: options.group as GroupId | undefined,
      onStep,
    });
    context.print({ json: () => changeJson(change), text: () => changeText(change) });
  });
}

async function showMembers(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const { timeoutMs, color } = context.options;
    const answers = await askServers(connection, {
      timeoutMs,
      nowMs: nowOf(world),
      onlyShows: true,
    });
    const view = membersView(answers);
    if (view === undefined) throw nobodyAnswers(answers);
    context.print({ json: () => membersJson(view), text: () => membersText(view, color) });
  });
}

async function transferLeader(
  world: VerbWorld,
  context: CliContext,
  options: TransferOptions,
): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const move = await moveLeader(connection, {
      group: options.group as GroupId,
      toServerId: options.to as ServerId | undefined,
      timeoutMs: context.options.timeoutMs,
      nowMs: nowOf(world),
    });
    context.print({ json: () => moveJson(move), text: () => moveText(move) });
    const { leaderServerId } = move.answer;
    const isWanted = options.to === undefined || leaderServerId === options.to;
    if (isWanted && leaderServerId !== move.fromServerId) return;
    context.note("Warning: an election made a different server the leader; run the command again.");
    context.setExitCode(EXIT.conflict);
  });
}

function nowOf(world: VerbWorld): () => number {
  return () => world.wallNow().getTime();
}

function parseGroup(text: string): number {
  return parseWholeNumber(text, { min: 0, max: 2 ** 32 - 2, what: "a group" });
}
