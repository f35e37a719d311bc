// The registered storage nodes: all pages, and those that a verb names, with a hint when one is
// misspelt.
import { InvalidArgumentError, Option } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { nearMiss } from "../../../common/base/text/near-miss.ts";
import type {
  GetVerdictAnswer,
  Header,
  NodeRecord,
  PartialAnswer,
  RangeRecord,
} from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import {
  isName,
  LABEL_VALUE_CHARS_MAX,
  LABELS_MAX,
  NAME_CHARS_MAX,
  SERVED_KEYSPACES_MAX,
} from "../../../common/wire/limits.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { parseNames } from "./options.ts";
import { joinPartial, unlessRefused } from "./partial.ts";

export interface AllNodes extends PartialAnswer {
  readonly header: Header;
  readonly nodes: readonly NodeRecord[];
}

/** Sessions and counts cover the shards that answered (law 41). */
export async function listAllNodes(client: Client, options: CallOptions): Promise<AllNodes> {
  const first = await client.directory.listNodes({ allowPartial: true }, options);
  const pages = [first];
  let pageToken = first.nextPageToken;
  while (pageToken !== "") {
    const page = await client.directory.listNodes({ pageToken, allowPartial: true }, options);
    pages.push(page);
    pageToken = page.nextPageToken;
  }
  return {
    header: first.header,
    nodes: pages.flatMap((page) => page.nodes),
    ...joinPartial(pages),
  };
}

/** Returns each node's state by its id. Routers tell none. */
export async function nodeStates(
  client: Client,
  options: CallOptions,
): Promise<ReadonlyMap<string, string>> {
  const nodes = (await askVerdict(client, options))?.nodes ?? [];
  return new Map(nodes.map(({ nodeId, state }) => [nodeId, state]));
}

/** The states that a text needs to mark these ranges' copies. Without copies, nobody is asked. */
export async function statesOfCopies(
  client: Client,
  ranges: readonly Pick<RangeRecord, "descriptor">[],
  options: CallOptions,
): Promise<ReadonlyMap<string, string> | undefined> {
  const hasCopies = ranges.some(({ descriptor }) => descriptor.replicas.length > 0);
  return hasCopies ? await nodeStates(client, options) : undefined;
}

/** Returns the cluster's problems and its nodes' health. Routers tell neither. */
export function askVerdict(
  client: Client,
  options: CallOptions,
): Promise<GetVerdictAnswer | undefined> {
  return unlessRefused(client.directory.getVerdict({}, options));
}

export function nodeNamed(nodes: readonly NodeRecord[], nodeId: string): NodeRecord {
  const found = nodes.find((node) => node.nodeId === nodeId);
  if (found !== undefined) return found;
  throw unknownNodeError(nodes, nodeId);
}

export function unknownNodeError(nodes: readonly NodeRecord[], nodeId: string): CliError {
  const meant = nearMiss(
    nodeId,
    nodes.map((node) => node.nodeId),
  );
  return new CliError({
    message: `there is no storage node "${nodeId}"`,
    remedy:
      meant === undefined
        ? "`cadastre node list` shows those that are registered"
        : `did you mean ${meant}?`,
    exit: EXIT.notFound,
  });
}

export function checkLabels(labels: Readonly<Record<string, string>>, flag: string): void {
  const entries = Object.entries(labels);
  if (entries.length > LABELS_MAX) throw usageError(`${flag}: at most ${LABELS_MAX} labels`);
  for (const [name, value] of entries) {
    if (!isName(name)) {
      throw usageError(`${flag}: "${name}" is not 1 to ${NAME_CHARS_MAX} of A-Z a-z 0-9 _ . -`);
    }
    if (value.length > LABEL_VALUE_CHARS_MAX) {
      throw usageError(`${flag}: the value of ${name} is longer than ${LABEL_VALUE_CHARS_MAX}`);
    }
  }
}

/** `--keyspace` of the verbs that run a storage node. */
export function servedKeyspacesOption(): Option {
  const help =
    "keyspace that the node serves; repeatable (default: as at its last start, or the only one)";
  return new Option("--keyspace <name>", help).argParser(
    (text, before: readonly string[] | undefined) => {
      const names = [...new Set([...(before ?? []), ...parseNames(text)])];
      if (names.length <= SERVED_KEYSPACES_MAX) return names;
      throw new InvalidArgumentError(`Give at most ${SERVED_KEYSPACES_MAX}, or --all-keyspaces.`);
    },
  );
}

export function allKeyspacesOption(): Option {
  const help = "serve every keyspace, also those of other services";
  return new Option("--all-keyspaces", help).conflicts("keyspace");
}

/** Found out before the first of many requests, so that none of them is refused half-way. */
export async function requireSessions(
  client: Client,
  nodeIds: readonly string[],
  call: CallOptions,
): Promise<NodeRecord[]> {
  const { nodes } = await listAllNodes(client, call);
  return nodeIds.map((nodeId) => {
    const node = nodeNamed(nodes, nodeId);
    if (node.sessionOpen) return node;
    throw new CliError({
      message: `storage node ${nodeId} has no open session, so it cannot hold a lease`,
      remedy: "start it first; `cadastre node list` shows its session",
      exit: EXIT.conflict,
      reason: "NO_SESSION",
    });
  });
}
