// `cadastre status`: the cluster on one screen. Every server is asked for itself, so it works with
// dead servers and without a quorum; then it ends with exit 7.
import type { Command } from "commander";
import { type Verdict, verdictOf } from "../../../common/base/verdict.ts";
import type { Client } from "../../../library/client/client.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { ClusterStatus } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { listAllKeyspaces } from "../directory/keyspaces.ts";
import { listAllNodes } from "../directory/nodes.ts";
import { joinPartial } from "../directory/partial.ts";
import { placementOfRange } from "../directory/placement.ts";
import { addExamples } from "../../messages/help.ts";
import { askServers, withRelayed } from "./ask-servers.ts";
import { allProblems, askProblems, withVouched } from "./problem-list.ts";
import { clusterHealth } from "../../../directory/health/cluster-health.ts";
import {
  type ContentsView,
  hasLiveShard,
  statusJson,
  statusText,
  type Unserved,
} from "./status-view.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

/** Keyspaces with unowned ranges for which the reason is looked up. */
const EXPLAINED_MAX = 10;

export function statusCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const status = program
        .command("status")
        .description("Show the cluster's health (exit 7: the cluster is unavailable).")
        .action(() => showStatus(world, context));
      addExamples(status, [
        { run: "npx cadastre status", does: "the local cluster" },
        {
          run: "npx cadastre status --endpoints 10.0.0.1:7400 -o json",
          does: "a remote cluster, as JSON",
        },
      ]);
    },
  };
}

async function showStatus(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async (connection, call) => {
    const { timeoutMs } = context.options;
    const nowMs = (): number => world.wallNow().getTime();
    const dialled = await askServers(connection, { timeoutMs, nowMs, onlyShows: true });
    const seen = clusterHealth(dialled);
    const [answers, listed, contents] = await Promise.all([
      withRelayed(connection, dialled, { timeoutMs, nowMs }),
      askProblems(connection, dialled, seen, timeoutMs),
      serves(seen.verdict) || hasLiveShard(seen)
        ? contentsOf(connection.client, call)
        : seen.groups.length === 0
          ? "no active server could be asked"
          : "the cluster is unavailable",
    ]);
    const ofServers = clusterHealth(withVouched(answers, seen, listed));
    const problems = allProblems(ofServers, listed, contents);
    const verdict = verdictOf(problems);
    const canLose = verdict === "noQuorum" ? 0 : ofServers.canLose;
    const health = { ...ofServers, problems, verdict, canLose };
    const cluster: ClusterStatus | undefined = dialled.find((one) => one.status)?.status;
    context.print({
      json: () => statusJson(health, cluster, contents),
      text: () => statusText(health, cluster, contents, context.options.color),
    });
    if (!serves(health.verdict)) context.setExitCode(EXIT.unhealthy);
  });
}

function serves(verdict: Verdict): boolean {
  return verdict === "healthy" || verdict === "degraded";
}

/** The directory's own answers, which need a quorum; or why they are not known. */
async function contentsOf(client: Client, call: CallOptions): Promise<ContentsView> {
  try {
    const lists = await Promise.all([
      listAllKeyspaces(client, { ...call, withCounts: true }),
      listAllNodes(client, call),
    ]);
    const [{ header, keyspaces }, { nodes }] = lists;
    const { unavailableGroups } = joinPartial(lists);
    const lacking = keyspaces.filter(
      ({ deleting, placement, unownedCount }) =>
        placement === "auto" && unownedCount > 0 && !deleting,
    );
    const unserved: Unserved[] = [];
    for (const keyspace of lacking) {
      const why =
        unserved.length < EXPLAINED_MAX ? await whyUnowned(client, keyspace.name, call) : undefined;
      unserved.push({ keyspace, why });
    }
    const asksWaits = header.generation > 0 && unavailableGroups === undefined;
    const restore = asksWaits ? await client.cluster.getRestoreStatus({}, call) : undefined;
    return { keyspaces, nodes, unserved, restore, unavailableGroups };
  } catch (error) {
    if (error instanceof CoordinationError) return error.message;
    throw error;
  }
}

/** Of its first unowned range. */
async function whyUnowned(
  client: Client,
  keyspace: string,
  call: CallOptions,
): Promise<Unserved["why"]> {
  for (let pageToken = ""; ;) {
    const query = { keyspace, unownedOnly: true, pageSize: 1, pageToken };
    const { nextPageToken, ranges } = await client.directory.listRanges(query, call);
    if (ranges[0] !== undefined)
      return placementOfRange(client, ranges[0].descriptor.rangeId, call);
    if (nextPageToken === "") return undefined;
    pageToken = nextPageToken;
  }
}
