/**
 * The faults of a storage node that the program acts on. Messages name them in a field. Stored
 * records have no such field, and know a fault by a phrase in its text.
 */

export type Fault = "other" | "lostData" | "slowNode" | "foreignStore" | "noRoom" | "lapsing";

/** Logs and snapshots hold these, so they can never be reworded. */
export const PHRASES: Readonly<Record<Exclude<Fault, "other">, string>> = {
  lostData: "it has lost data from the only copy of",
  slowNode: "it is slow",
  foreignStore: "it belongs to the data directory of node",
  lapsing: "its leases keep expiring before it hears that they were renewed",
  noRoom: "no room for the copy",
};

const LEADING = ["lostData", "slowNode", "foreignStore", "lapsing"] as const;

/** The fault of a stored text. A move's reason quotes its copy's refusal. */
export function faultIn(text: string): Fault {
  const leading = LEADING.find((fault) => text.startsWith(PHRASES[fault]));
  return leading ?? (text.includes(PHRASES.noRoom) ? "noRoom" : "other");
}

/** The text as it is stored: {@link faultIn} then gives the fault that its sender has named. */
export function storedText(text: string, fault: Fault = "other"): string {
  if (fault === faultIn(text)) return text;
  return `${fault === "other" ? "it reports" : PHRASES[fault]}: ${text}`;
}
