// The options of `keyspace create` and `keyspace update` that say who places the ranges, and by
// which rules.
import { printableLine } from "../../../common/base/text/printable.ts";
import type { Placement, PlacementSettings } from "../../../common/wire/api.ts";
import { checkLabels } from "../directory/nodes.ts";
import { usageError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";

export interface PlacementOptions {
  readonly placement?: Placement;
  readonly reassignAfter?: number;
  readonly requireLabel?: Readonly<Record<string, string>>;
  readonly anyLabels?: boolean;
}

type Placed = Pick<KeyspaceRecord, keyof PlacementSettings>;

/** All three settings, as the options change them; undefined: no such option is given. */
export function placementOf(
  options: PlacementOptions,
  before: Placed = {},
): PlacementSettings | undefined {
  const { anyLabels, reassignAfter, requireLabel } = options;
  if ((options.placement ?? reassignAfter ?? requireLabel ?? anyLabels) === undefined)
    return undefined;
  const placement = options.placement ?? before.placement ?? "manual";
  if (placement === "unknown")
    throw usageError("only a later release knows the keyspace's placement", "upgrade the CLI");
  if (placement === "manual" && (reassignAfter ?? requireLabel) !== undefined) {
    const flag = reassignAfter === undefined ? "--require-label" : "--reassign-after";
    throw usageError(
      `${flag}: only for automatic placement`,
      "add --placement auto, or leave it out",
    );
  }
  checkLabels(requireLabel ?? {}, "--require-label");
  return {
    placement,
    reassignAfterMs: reassignAfter ?? before.reassignAfterMs,
    requiredLabels: anyLabels === true ? undefined : (requireLabel ?? before.requiredLabels),
  };
}

export function placementText(settings: Placed): string {
  const { placement = "manual", reassignAfterMs = 0, requiredLabels = {} } = settings;
  if (placement !== "auto") return placement;
  return [
    "auto",
    ...(reassignAfterMs === 0 ? [] : [`reassigned after ${durationToText(reassignAfterMs)}`]),
    ...Object.entries(requiredLabels).map(
      ([name, value]) => `label ${name}=${printableLine(value)}`,
    ),
  ].join(", ");
}
