/**
 * What the words of all problems share.
 */

/** The facts of a finding that its words may use. */
export interface Facts {
  readonly subject: string;
  /** The keyspace that it is about, if it is about only one. */
  readonly keyspace?: string | undefined;
  /** The ranges, copies or moves that are affected, and how many there are in all. */
  readonly count?: number | undefined;
  readonly total?: number | undefined;
}

/** Where servers and nodes share a kind, a server's subject begins so. No node id has a space. */
export const SERVER_SUBJECT = "server ";

export type Words = (
  facts: Facts,
) => readonly [severity: "critical" | "warning" | "notice", summary: string, remedy: string];

export function processName(subject: string): string {
  return subject.startsWith(SERVER_SUBJECT) ? subject : `node ${subject}`;
}

export function groupName(group: string): string {
  return group === "0" ? "the root group" : `shard ${group}`;
}

export function digits(count = 0): string {
  return String(count).replaceAll(/\B(?=(\d{3})+$)/g, ",");
}

export function counted(count: number | undefined, noun: string): string {
  return `${digits(count)} ${noun}${count === 1 ? "" : "s"}`;
}
