// The keyspaces as the verbs need them: all pages, one by its name with a hint when it is
// misspelt, and the only one when none is named.
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { readKeyspace } from "../../../library/client/shards/keyspace-list.ts";
import { nearMiss } from "../../../common/base/text/near-miss.ts";
import type { Header, KeyspaceRecord, PartialAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { FIRST_SHARD, type GroupId } from "../../../common/base/brands.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import { joinPartial } from "./partial.ts";
import { isUsable, unusableText } from "../../../common/wire/rpcs/keyspaces.ts";
import { localError } from "../../../library/client/errors.ts";

const NAMES_SHOWN_MAX = 10;

export interface AllKeyspaces extends PartialAnswer {
  readonly header: Header;
  readonly keyspaces: readonly KeyspaceRecord[];
  /** The names of the others, which only a later release can use. */
  readonly unusable: readonly string[];
}

/** Only `withCounts` asks the shards, and a dead one leaves its keyspaces uncounted (law 41). */
type ListOptions = CallOptions & { readonly withCounts?: boolean };

export async function listAllKeyspaces(
  client: Client,
  { withCounts = false, ...options }: ListOptions,
): Promise<AllKeyspaces> {
  const detail = withCounts ? { allowPartial: true } : { skipCounts: true };
  const first = await client.keyspaces.listKeyspaces(detail, options);
  const pages = [first];
  let pageToken = first.nextPageToken;
  while (pageToken !== "") {
    const page = await client.keyspaces.listKeyspaces({ ...detail, pageToken }, options);
    pages.push(page);
    pageToken = page.nextPageToken;
  }
  const listed = pages.flatMap((page) => page.keyspaces);
  const keyspaces = listed.filter(isUsable);
  const unusable = listed.filter((one) => !isUsable(one)).map(({ name }) => name);
  return { header: first.header, keyspaces, unusable, ...joinPartial(pages) };
}

/** The keyspace of this name; undefined means the only one. */
export async function findKeyspace(
  client: Client,
  name: string | undefined,
  options: ListOptions,
): Promise<KeyspaceRecord> {
  const found = name === undefined ? undefined : await readKeyspace(client, name, options);
  if (found?.record !== undefined) return found.record;
  const all = await listAllKeyspaces(client, options);
  const { keyspaces, unusable } = all;
  const [only, ...others] = keyspaces;
  if (name !== undefined) return keyspaceNamed(all, name);
  if (unusable[0] !== undefined)
    throw usageError(unusableText(unusable[0]), "or name another one with --keyspace");
  if (only === undefined) {
    throw new CliError({
      message: "there is no keyspace yet",
      remedy: "create one: cadastre keyspace create NAME --placement auto",
      exit: EXIT.notFound,
    });
  }
  if (others.length === 0) return only;
  throw usageError(
    `there are ${keyspaces.length} keyspaces`,
    `name one with --keyspace: ${namesText(keyspaces)}`,
  );
}

export function keyspaceNamed({ keyspaces, unusable }: AllKeyspaces, name: string): KeyspaceRecord {
  const found = keyspaces.find((keyspace) => keyspace.name === name);
  if (found !== undefined) return found;
  if (unusable.includes(name)) throw localError("INVALID", unusableText(name));
  throw noSuchKeyspace(name, keyspaces);
}

function noSuchKeyspace(name: string, keyspaces: readonly KeyspaceRecord[]): CliError {
  const meant = nearMiss(
    name,
    keyspaces.map((keyspace) => keyspace.name),
  );
  const remedy =
    meant === undefined ? `there are: ${namesText(keyspaces)}` : `did you mean ${meant}?`;
  return new CliError({
    message: `there is no keyspace "${name}"`,
    remedy:
      keyspaces.length === 0
        ? `create it: \`${commandLine("keyspace create", [name], { placement: "auto" })}\``
        : remedy,
    exit: EXIT.notFound,
  });
}

export function namesText(keyspaces: readonly KeyspaceRecord[]): string {
  const names = keyspaces.slice(0, NAMES_SHOWN_MAX).map((keyspace) => keyspace.name);
  const more = keyspaces.length - names.length;
  return more > 0 ? `${names.join(", ")} and ${more} more` : names.join(", ");
}

/** The metadata shards in use; with a keyspace, only those that hold it. */
export async function listShardGroups(
  client: Client,
  call: CallOptions,
  keyspace?: string,
): Promise<readonly GroupId[]> {
  if (keyspace === undefined) {
    const page = await client.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true }, call);
    return page.shardGroups ?? [FIRST_SHARD];
  }
  return spansOf(await findKeyspace(client, keyspace, call)).map(({ group }) => group);
}
