// Ranges as the verbs need them: pages that all reflect one revision, and those that a verb's
// options select, by id or by span.
import type { Span } from "../../../common/base/span.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { ListRangesInput } from "../../../library/client/requests.ts";
import type {
  KeyspaceRecord,
  ListRangesAnswer,
  PartialAnswer,
  RangeRecord,
} from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import { CliError } from "../../messages/failure.ts";
import { listAllKeyspaces } from "./keyspaces.ts";

/** Every page from the one that is asked for, all of one revision. */
export async function* rangePages(
  client: Client,
  input: ListRangesInput,
  options: CallOptions,
): AsyncGenerator<ListRangesAnswer> {
  let pageToken = input.pageToken ?? "";
  do {
    const page = await client.directory.listRanges({ ...input, pageToken }, options);
    yield page;
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
}

/** Which ranges of a keyspace a verb is about. */
export type Selection =
  | { readonly kind: "ids"; readonly ids: readonly string[] }
  | { readonly kind: "span"; readonly span: Span };

/** The selected ranges, in key order for a span, else as they were named. */
export async function selectRanges(
  client: Client,
  keyspace: KeyspaceRecord,
  selection: Selection,
  options: CallOptions & { readonly nodeId?: string; readonly unownedOnly?: boolean },
): Promise<RangeRecord[]> {
  const { nodeId, unownedOnly, ...call } = options;
  if (selection.kind === "ids") {
    const ranges: RangeRecord[] = [];
    for (const rangeId of selection.ids) {
      const { range } = await client.directory.getRange({ rangeId }, call);
      const owningKeyspace = range.descriptor.keyspace;
      if (owningKeyspace !== keyspace.name) {
        throw new CliError({
          message: `range ${rangeId} belongs to keyspace ${owningKeyspace}, not ${keyspace.name}`,
          exit: EXIT.conflict,
        });
      }
      ranges.push(range);
    }
    return ranges;
  }
  const { span } = selection;
  return allRanges(client, { keyspace: keyspace.name, span, nodeId, unownedOnly }, call);
}

export async function allRanges(
  client: Client,
  input: ListRangesInput,
  options: CallOptions,
): Promise<RangeRecord[]> {
  const ranges: RangeRecord[] = [];
  for await (const page of rangePages(client, input, options)) ranges.push(...page.ranges);
  return ranges;
}

/** Lists the matching ranges of all keyspaces, but for those in the unavailable shards (law 41). */
export async function availableRanges(
  client: Client,
  filter: Pick<ListRangesInput, "nodeId" | "unownedOnly">,
  { unavailableGroups = [] }: PartialAnswer,
  options: CallOptions,
): Promise<RangeRecord[]> {
  const lists: RangeRecord[][] = [];
  for (const keyspace of (await listAllKeyspaces(client, options)).keyspaces) {
    for (const { group, span } of spansOf(keyspace)) {
      if (unavailableGroups.includes(group)) continue;
      lists.push(await allRanges(client, { ...filter, keyspace: keyspace.name, span }, options));
    }
  }
  return lists.flat();
}
