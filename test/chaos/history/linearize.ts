/**
 * Is there an order of calls that keeps real time and that a sequential model allows? The search of
 * Wing and Gong ("Testing and verifying concurrent objects", 1993) with Lowe's memory of what was
 * tried ("Testing for linearizability", 2017). It knows nothing of ranges.
 *
 * A call that was never answered stays open: it takes effect at any time after its start, once, or
 * never. Calls that touch at one instant count as concurrent.
 */

export interface Timed {
  readonly startedAt: number;
  /** Infinity: never answered. */
  readonly endedAt: number;
}

export interface Model<State, Call> {
  readonly first: State;
  /** Every state that the call may leave behind; none: it cannot be answered so in this one. */
  readonly step: (state: State, call: Call) => readonly State[];
  /** Equal for equal states, and for no others. */
  readonly keyOf: (state: State) => string;
}

export type Verdict<Call> =
  | { readonly kind: "linearizable" }
  /** No order gets past the answer of this call. */
  | { readonly kind: "impossible"; readonly call: Call }
  /** The problem is NP-complete, and the search was given up: this is no acquittal. */
  | { readonly kind: "undecided" };

/** Some calls are put in order. Its size goes with the concurrency, not with the history. */
interface Prefix<State> {
  readonly state: State;
  /** Answered calls below this place are in order, or in `ready`. */
  readonly endPlace: number;
  /** Places of the answered calls that may be next, ascending. */
  readonly ready: readonly number[];
  /** One bit for each open call that has taken effect. */
  readonly spent: bigint;
}

/** Bounds time and memory. An ordinary history needs a few for each call. */
const PREFIXES_MAX = 1_000_000;

export function linearize<State, Call extends Timed>(
  calls: readonly Call[],
  model: Model<State, Call>,
  prefixesMax: number = PREFIXES_MAX,
): Verdict<Call> {
  const byStart = calls.toSorted((a, b) => a.startedAt - b.startedAt);
  const answered = byStart.filter(({ endedAt }) => endedAt < Infinity);
  const open = byStart.filter(({ endedAt }) => endedAt === Infinity);
  const callAt = (place: number): Call => answered[place] as Call;
  const tried = new Map<string, bigint[]>();
  const stack: Prefix<State>[] = [{ state: model.first, endPlace: 0, ready: [], spent: 0n }];
  let furthest: Call | undefined;
  let count = 0;
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const prefix = admit(top, answered);
    const { state, endPlace, ready, spent } = prefix;
    if (ready.length === 0) return { kind: "linearizable" };
    const key = `${endPlace} ${ready.join()} ${model.keyOf(state)}`;
    const earlier = tried.get(key) ?? [];
    // Who came here having spent fewer of the open calls could do all that we can.
    if (earlier.some((other) => (other & spent) === other)) continue;
    tried.set(key, [...earlier, spent]);
    if (++count > prefixesMax) return { kind: "undecided" };
    // Pushed last is tried first: the call whose answer is due.
    const byEnd = ready.toSorted((a, b) => callAt(b).endedAt - callAt(a).endedAt);
    const due = callAt(byEnd.at(-1) as number);
    if (due.endedAt > (furthest?.endedAt ?? -Infinity)) furthest = due;
    for (const [at, call] of open.entries()) {
      const bit = 1n << BigInt(at);
      if (call.startedAt > due.endedAt || (spent & bit) !== 0n) continue;
      for (const next of model.step(state, call)) {
        stack.push({ ...prefix, state: next, spent: spent | bit });
      }
    }
    for (const place of byEnd) {
      for (const next of model.step(state, callAt(place))) {
        stack.push({ ...prefix, state: next, ready: ready.filter((other) => other !== place) });
      }
    }
  }
  return { kind: "impossible", call: furthest as Call };
}

/** Makes ready whatever began before the first answer that is not in order yet. */
function admit<State>(prefix: Prefix<State>, answered: readonly Timed[]): Prefix<State> {
  const ready = [...prefix.ready];
  let { endPlace } = prefix;
  let dueAt = Math.min(...ready.map((place) => (answered[place] as Timed).endedAt));
  for (let call = answered[endPlace]; call !== undefined; call = answered[++endPlace]) {
    if (call.startedAt > dueAt) break;
    ready.push(endPlace);
    dueAt = Math.min(dueAt, call.endedAt);
  }
  return { ...prefix, endPlace, ready };
}
