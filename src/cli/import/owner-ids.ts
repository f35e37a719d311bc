// Checks that a map's owners are valid storage node ids. The dry run and --apply share this check,
// so that a map which passes the one does not fail the other.
import { type ImportedMap, withError } from "../../importers/imported-map.ts";
import { EXIT } from "../../wire/errors.ts";
import { NAME_CHARS_MAX } from "../../wire/limits.ts";
import { isName } from "../directory/options.ts";
import { CliError } from "../failure.ts";
import { countText } from "../render/table.ts";

const NAMES_SHOWN_MAX = 5;

export function withOwnerIdFinding(map: ImportedMap): ImportedMap {
  const error = ownerIdError(map);
  if (error === undefined) return map;
  return withError(map, "invalidNodeId", `${error.message}; ${error.remedy}`);
}

/** Node ids are narrower than the names that other systems give to their nodes. */
export function ownerIdError(map: ImportedMap): CliError | undefined {
  const unfit = map.owners.filter(({ name }) => !isName(name)).map(({ name }) => name);
  const first = unfit[0];
  if (first === undefined) return undefined;
  const shown = unfit.slice(0, NAMES_SHOWN_MAX).join(", ");
  const more = unfit.length > NAMES_SHOWN_MAX ? ` and ${unfit.length - NAMES_SHOWN_MAX} more` : "";
  return new CliError({
    message:
      `${countText(unfit.length, "owner")} cannot be storage nodes, whose ids have 1 to ` +
      `${NAME_CHARS_MAX} of A-Z a-z 0-9 _ . -: ${shown}${more}`,
    remedy: `name the storage node of each: --as '${first}=NODE'`,
    exit: EXIT.usage,
  });
}
