// What a verb says and asks before it gives ranges to nodes that joined for other keyspaces. The
// cluster accepts such a grant, but the node usually belongs to another service.
import { Option } from "commander";
import type { NodeRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import type { VerbWorld } from "../../verb-world.ts";

export function notJoinedOption(): Option {
  return new Option("--yes", "do not ask if a node did not join for the keyspace");
}

/** Warns of each node that did not join for the keyspace, and returns their ids. */
export function noteNotJoined(
  context: CliContext,
  nodes: readonly NodeRecord[],
  keyspace: string,
): string[] {
  return nodes.flatMap(({ keyspaces = [], nodeId }) => {
    if (keyspaces.length === 0 || keyspaces.includes(keyspace)) return [];
    context.note(
      `Node ${nodeId} did not join for keyspace ${keyspace}, only for ${keyspaces.join(", ")}. ` +
        "The library rejects the requests of such ranges.",
    );
    return [nodeId];
  });
}

/** Throws unless the operator agrees. A script, without a terminal or with JSON, is not asked. */
export async function confirmNotJoined(
  world: VerbWorld,
  context: CliContext,
  nodeIds: readonly string[],
  { yes }: { readonly yes?: boolean },
): Promise<void> {
  if (nodeIds.length === 0 || yes === true || context.options.output === "json") return;
  const answer = await world.ask("Grant the ranges anyway? [y/N] ");
  if (answer === undefined || /^y(es)?$/i.test(answer.trim())) return;
  throw new CliError({
    message: `nothing was changed, because ${nodeIds.join(", ")} did not join for the keyspace`,
    remedy: "choose from `cadastre node list`, or add --yes",
    exit: EXIT.conflict,
  });
}

/** The field is left out of a verb's JSON when every node has joined. */
export function notJoinedJson(nodeIds: readonly string[]): {
  notJoinedNodeIds?: readonly string[];
} {
  return nodeIds.length === 0 ? {} : { notJoinedNodeIds: nodeIds };
}
