// A storage node as `node list` and `node show` print it. `state` is the word of the cluster's
// verdict, which routers do not give.
import type { NodeRecord, PartialAnswer } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { durationToText } from "../../render/duration.ts";
import { nodeJson } from "../../render/json.ts";
import { groupDigits } from "../../render/table.ts";

type Cell = "session" | "ranges" | "zone" | "capacity" | "addresses" | "labels" | "keyspaces";

export function nodeCells(
  node: NodeRecord,
  state: string | undefined,
  { unavailableGroups }: PartialAnswer,
): Record<Cell, string> {
  const isPartial = unavailableGroups !== undefined;
  const seemsGone = !isPartial && !node.sessionOpen && node.draining === true;
  const hasLeft = state === undefined ? seemsGone : state === "left";
  return {
    session: hasLeft ? "left" : sessionText(node, state),
    ranges: isPartial ? "?" : rangesText(node),
    zone: node.zone === "" ? "-" : node.zone,
    capacity: node.capacity === 0 ? "-" : groupDigits(node.capacity),
    addresses: node.addresses.join(",") || "-",
    labels: labelsText(node.labels) ?? "-",
    keyspaces: node.keyspaces?.join(",") ?? "all",
  };
}

export function nodeStateJson(
  node: NodeRecord,
  state: string | undefined,
  { unavailableGroups }: PartialAnswer,
): JsonValue {
  const unknown = unavailableGroups && { rangesOwned: null, rangesUntrusted: null };
  return { ...nodeJson(node), ...unknown, state };
}

export function labelsText(labels: NodeRecord["labels"]): string | undefined {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  return pairs.length === 0 ? undefined : pairs.join(",");
}

function sessionText(
  { draining, sessionOpen, sessionRemainingMs }: NodeRecord,
  state = "up",
): string {
  // A session outlives its process by some seconds, so a worse state takes the place of "open".
  const word = state === "up" || state === "unknown" ? "open" : state;
  const session = sessionOpen ? `${word}, ${durationToText(sessionRemainingMs)}` : "none";
  return draining === true ? `${session}, draining` : session;
}

function rangesText({ rangesOwned, rangesUntrusted }: NodeRecord): string {
  const owned = groupDigits(rangesOwned);
  return rangesUntrusted === 0 ? owned : `${owned}, ${groupDigits(rangesUntrusted)} untrusted`;
}
