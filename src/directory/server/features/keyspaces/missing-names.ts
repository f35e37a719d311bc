/**
 * Which of a storage node's keyspaces are gone, so that it can forget them (law 45). A shard knows
 * the terms of its latest deletions. Of an earlier one it is unknown whether it left data behind.
 */

import { bool, list, struct, text } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { ListKeyspacesAnswer } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";

/** The keyspaces that have had one of the names in the shard, a present one included. */
const NAME_USES = shardQuery(
  "NameUses",
  list(text),
  list(struct({ name: text, mayHaveData: bool })),
  ({ shard }, names) => {
    const asked = new Set(names);
    const deleted = shard.deletedKeyspaces.map(({ dataKind, name }) => {
      return { name, mayHaveData: dataKind === "local" };
    });
    const present = shard.keyspaces.toValues().map(({ terms: { name } }) => {
      return { name, mayHaveData: true };
    });
    return [...deleted, ...present].filter(({ name }) => asked.has(name));
  },
);

/** The root must have been read. The shards are asked only if a name is missing. */
export async function missingAmong(
  groups: Serving,
  names: readonly string[],
  context: CallContext,
): Answered<Pick<ListKeyspacesAnswer, "deletedWithoutData" | "missingNames">> {
  const missingNames = names.filter((name) => !groups.rootState.keyspaceIds.has(name));
  if (missingNames.length === 0) return ok({});
  const parts = await queryShards(groups, NAME_USES, missingNames, context);
  if (!parts.ok) return parts;
  const uses = parts.value.flat();
  const withoutData = new Set(uses.map(({ name }) => name));
  for (const { mayHaveData, name } of uses) if (mayHaveData) withoutData.delete(name);
  return ok({ missingNames, deletedWithoutData: [...withoutData] });
}
