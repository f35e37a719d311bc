/**
 * Calls those who take part in a node's ranges. The application's listeners are among them, and
 * each counts alone, so that one that has flushed is not called again when another fails.
 */

import type { EventEmitter } from "node:events";
import type {
  IncomingRange,
  OwnedRange,
  ParticipantEntry,
  RangeParticipant,
  Reshaped,
} from "../../fence/participant.ts";
import { toError } from "../../request/errors.ts";
import { FinalFlushError } from "./failed-flushes.ts";
import { discardPrepared } from "./prepared.ts";

/** The events of a storage node, each with the arguments of its listeners. */
export interface NodeEvents {
  /**
   * This node owns the range now. Requests for it wait until the promises that the listeners
   * return have resolved. If a listener fails, all are called again a second later, and the range
   * goes to another node if that keeps happening.
   */
  acquired: [range: OwnedRange];
  /**
   * The range is about to be handed over, and its requests have finished. The next owner waits for
   * the promises that the listeners return, for a limited time: see `drainMs`. Save the state here,
   * and free it in `lost`: if a listener fails or is late, the range may be served again as it is.
   */
  releasing: [range: OwnedRange];
  /** No more requests for the range are admitted. Another node may be serving it already. */
  lost: [range: OwnedRange];
  /** Owned ranges were split or merged. No key changed its owner. */
  reshaped: [change: { readonly before: OwnedRange[]; readonly after: OwnedRange[] }];
  /**
   * A handler or listener failed, or the node gave up a range because it does not trust its data.
   * The node keeps running. Without a listener or a logger, it goes to `process.emitWarning`.
   */
  warning: [error: Error];
  /** The last event. It has an error if the node did not stop by `leave` or `abandon`. */
  stopped: [error: Error | undefined];
}

/** One more event of storage nodes and workers. Programs may rely on the keys of `NodeEvents`. */
export interface IncomingEvents {
  /**
   * The range is about to be handed over to this node, and its owner serves it until the listener's
   * promise resolves. Load the range, write nothing, and return what you have loaded: `acquired`
   * gets it as `range.prepared`, and must fetch what has changed since. A failover skips this.
   */
  incoming: [range: IncomingRange];
}

export type AllEvents = NodeEvents & IncomingEvents;

type Call =
  | { name: "acquired" | "releasing" | "lost"; subject: OwnedRange; entry: ParticipantEntry }
  | { name: "reshaped"; subject: Reshaped<OwnedRange>; entry: Reshaped<ParticipantEntry> }
  | { name: "stopped"; subject: Error | undefined; entry?: undefined };
type Listener = (...args: unknown[]) => unknown;

const TWO_RESULTS =
  "several incoming listeners have returned a result for one range, so acquired gets none; " +
  "let all but one return undefined";

export interface ParticipantsParts {
  /** undefined: `join` has not made the node yet. */
  readonly node: () => Pick<EventEmitter<AllEvents>, "rawListeners"> | undefined;
  /** Runs the calls inside the event's log line, span and metrics. */
  readonly observe: (
    name: keyof AllEvents,
    args: AllEvents[keyof AllEvents],
    calls: () => Promise<Error | undefined>,
  ) => Promise<Error | undefined>;
  readonly warn: (error: unknown) => void;
}

export class Participants {
  readonly all: RangeParticipant[] = [];
  readonly #parts: ParticipantsParts;

  constructor(parts: ParticipantsParts) {
    this.#parts = parts;
  }

  get canFlush(): boolean {
    return this.#listeners("releasing").length > 0 || this.all.some((one) => "releasing" in one);
  }

  get canDrop(): boolean {
    return this.#listeners("lost").length > 0;
  }

  get canPrepare(): boolean {
    return this.#incomingListeners().length > 0;
  }

  /** Calls the `incoming` listeners, and returns their result. undefined: they have failed. */
  async prepare(range: IncomingRange): Promise<{ readonly value: unknown } | undefined> {
    const { node, observe, warn } = this.#parts;
    let values: unknown[] = [];
    const failure = await observe("incoming", [range], async () => {
      const calls = this.#incomingListeners().map(async (one) => one.call(node(), range));
      const results = await Promise.allSettled(calls);
      values = results.flatMap((one) =>
        one.status === "fulfilled" && one.value !== undefined ? [one.value] : [],
      );
      const errors = errorsOf(results);
      if (values.length > 1) errors.push(new Error(TWO_RESULTS));
      // A listener that fails once its signal has aborted has only been interrupted.
      if (range.signal.aborted) return undefined;
      errors.forEach((error) => warn(error));
      return errors[0];
    });
    return failure === undefined ? { value: values[0] } : undefined;
  }

  resume(entry: ParticipantEntry): void {
    for (const one of this.all) {
      if ((one.keyspace ?? entry.range.keyspace) === entry.range.keyspace) one.resumed?.(entry);
    }
  }

  #incomingListeners(): ((range: IncomingRange) => unknown)[] {
    const others = this.all.flatMap((one) => one.incomingListeners?.() ?? []);
    return [...this.#listeners("incoming"), ...others];
  }

  /** Waits for all but those in `done`, and adds those that succeed. Returns the first error. */
  call(call: Call, done: Set<unknown> = new Set()): Promise<Error | undefined> {
    if (call.name === "stopped") return this.#call(call, done);
    const args = [call.subject] as AllEvents[keyof AllEvents];
    return this.#parts.observe(call.name, args, () => this.#call(call, done));
  }

  async #call(call: Call, done: Set<unknown>): Promise<Error | undefined> {
    const { entry, name, subject } = call;
    const once = async (callee: unknown, run: () => unknown): Promise<void> => {
      if (!done.has(callee)) await run();
      done.add(callee);
    };
    const node = this.#parts.node();
    const results = await Promise.allSettled([
      ...this.#listeners(name).map((one) => once(one, () => one.call(node, subject))),
      ...this.all
        .filter((one) => concerns(call, one))
        .map((one) => {
          const method = Reflect.get(one, name) as Listener | undefined;
          return once(one, () => method?.call(one, subject, entry));
        }),
    ]);
    const errors = errorsOf(results);
    if (name === "acquired" && errors.length > 0) discardPrepared(subject);
    // A listener that ends because its signal has aborted has done what it should.
    const isAborted = (error: Error): boolean =>
      error.name === "AbortError" && name === "acquired" && subject.signal.aborted;
    // The hand-over reports a final error, and goes on repeating while another may pass.
    const others = errors.filter((error) => !(error instanceof FinalFlushError));
    for (const error of others) if (!isAborted(error)) this.#parts.warn(error);
    return others[0] ?? errors[0];
  }

  #listeners(name: keyof AllEvents): Listener[] {
    return (this.#parts.node()?.rawListeners(name) ?? []) as Listener[];
  }
}

function errorsOf(results: readonly PromiseSettledResult<unknown>[]): Error[] {
  return results.flatMap((one) => (one.status === "rejected" ? toError(one.reason) : []));
}

function concerns({ name, subject }: Call, participant: RangeParticipant): boolean {
  if (name === "stopped" || !(name in participant)) return false;
  const range = name === "reshaped" ? subject.after[0] : subject;
  return participant.keyspace === undefined || participant.keyspace === range?.keyspace;
}
