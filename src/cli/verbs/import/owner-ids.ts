// Checks that a map's owners and replicas are valid storage node ids, and not too many. The dry run
// and --apply share these checks, so that a map which passes the one does not fail the other.
import { optionText } from "../../../common/base/text/command-line.ts";
import { type ImportedMap, nodeNamesOf, withError } from "../../importers/imported-map.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { isName, NAME_CHARS_MAX, REPLICAS_MAX } from "../../../common/wire/limits.ts";
import { CliError } from "../../messages/failure.ts";
import { countText } from "../../render/table.ts";

const NAMES_SHOWN_MAX = 5;

export function withOwnerIdFinding(map: ImportedMap): ImportedMap {
  const error = ownerIdError(map);
  if (error === undefined) return map;
  return withError(map, "invalidNodeId", `${error.message}; ${error.remedy}`);
}

export function withReplicaLimitFinding(map: ImportedMap): ImportedMap {
  const over = map.ranges.find(({ replicas }) => (replicas?.length ?? 0) > REPLICAS_MAX);
  if (over === undefined) return map;
  const what = `line ${over.source.line}: a range has ${over.replicas?.length} replicas`;
  return withError(
    map,
    "limitExceeded",
    `${what}; the limit is ${REPLICAS_MAX}: list fewer, or add --no-replicas`,
  );
}

/** Node ids are narrower than the names that other systems give to their nodes. */
export function ownerIdError(map: ImportedMap): CliError | undefined {
  const unfit = [...nodeNamesOf(map)].filter((name) => !isName(name));
  const first = unfit[0];
  if (first === undefined) return undefined;
  const shown = unfit.slice(0, NAMES_SHOWN_MAX).join(", ");
  const more = unfit.length > NAMES_SHOWN_MAX ? ` and ${unfit.length - NAMES_SHOWN_MAX} more` : "";
  return new CliError({
    message:
      `${countText(unfit.length, "owner")} cannot be storage nodes, whose ids have 1 to ` +
      `${NAME_CHARS_MAX} of A-Z a-z 0-9 _ . -: ${shown}${more}`,
    remedy: `name the storage node of each: ${optionText("as", `${first}=NODE`)}`,
    exit: EXIT.usage,
  });
}
