// Assigns each node a paint: one of seven colours, and one of three patterns once colours repeat.
// The name decides the colour unless another node has it already. No function of the name alone
// can keep random pod names apart, so the browser remembers each choice and never revises it.

export const COLOURS = 7;
export const PATTERNS = 3;
/** This is twice the number of nodes that the console lists. */
export const REMEMBERED_MAX = 2_000;

/** A paint is `colour + COLOURS * pattern`. The map is by node id, with the oldest choice first. */
export type Paints = ReadonlyMap<string, number>;

interface Listed {
  readonly nodeId: string;
  readonly sessionOpen: boolean;
}

/** Adds a paint for each node that has none. It returns `known` itself if there is none such. */
export function withPaints(known: Paints, nodes: readonly Listed[]): Paints {
  const fresh = nodes.filter(({ nodeId }) => !known.has(nodeId));
  if (fresh.length === 0) return known;
  const paints = new Map(known);
  const running = new Tally();
  const remembered = new Tally();
  for (const paint of known.values()) remembered.add(paint);
  for (const { nodeId, sessionOpen } of nodes) if (sessionOpen) running.add(known.get(nodeId));
  for (const { nodeId, sessionOpen } of fresh.toSorted(byPrecedence)) {
    const colours = upTo(COLOURS).map((step) => (preferredColour(nodeId) + step) % COLOURS);
    const colour = leastUsed(colours, running.colours, remembered.colours);
    const ofColour = upTo(PATTERNS).map((pattern) => colour + COLOURS * pattern);
    // A pattern only serves to tell running nodes of one colour apart.
    const paint = leastUsed(ofColour, running.paints, []);
    paints.set(nodeId, paint);
    remembered.add(paint);
    if (sessionOpen) running.add(paint);
  }
  const listed = new Set(nodes.map(({ nodeId }) => nodeId));
  for (const nodeId of paints.keys()) {
    if (paints.size > REMEMBERED_MAX && !listed.has(nodeId)) paints.delete(nodeId);
  }
  return paints;
}

export function paintsToText(clusterId: string, paints: Paints): string {
  return JSON.stringify([clusterId, [...paints]]);
}

/** Text that is damaged, or that was written for another cluster, holds no paints. */
export function textToPaints(clusterId: string, text: string | undefined): Paints {
  try {
    const [writtenFor, entries] = JSON.parse(text ?? "") as [string, [string, number][]];
    const all = new Set(upTo(COLOURS * PATTERNS));
    return new Map(writtenFor === clusterId ? entries.filter(([, paint]) => all.has(paint)) : []);
  } catch {
    return new Map();
  }
}

/** Orders names as people do, with `n2` before `n10`. */
export const compareNames: (a: string, b: string) => number = new Intl.Collator("en", {
  numeric: true,
}).compare;

/** Counts how many nodes have each colour and each paint. */
class Tally {
  readonly colours: number[] = [];
  readonly paints: number[] = [];

  add(paint: number | undefined): void {
    if (paint === undefined) return;
    this.colours[paint % COLOURS] = (this.colours[paint % COLOURS] ?? 0) + 1;
    this.paints[paint] = (this.paints[paint] ?? 0) + 1;
  }
}

function byPrecedence(a: Listed, b: Listed): number {
  return Number(b.sessionOpen) - Number(a.sessionOpen) || compareNames(a.nodeId, b.nodeId);
}

/** Names that differ only in a final number or letter prefer neighbouring colours. */
function preferredColour(nodeId: string): number {
  const ordinal = /\d{1,9}$/.exec(nodeId)?.[0];
  if (ordinal !== undefined) return (Number(ordinal) + COLOURS - 1) % COLOURS;
  let hash = 0;
  for (let at = 0; at < nodeId.length; at++) hash = (31 * hash + nodeId.charCodeAt(at)) >>> 0;
  return hash % COLOURS;
}

/** The counts of `second` break ties, and then the order of the choices does. */
function leastUsed(choices: number[], first: number[], second: number[]): number {
  const more = (counts: number[], a: number, b: number): number =>
    (counts[a] ?? 0) - (counts[b] ?? 0);
  return choices.toSorted((a, b) => more(first, a, b) || more(second, a, b))[0] ?? 0;
}

function upTo(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
