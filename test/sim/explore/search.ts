/** Breadth first through every state of a scope, so what is found is found by a shortest way. */

import { InvariantError } from "../../../src/common/base/assert.ts";
import { type Group, Groups, idsOf, lettersTo } from "./groups.ts";
import { type Event, Pool, STIMULI } from "./replicas.ts";
import { checkGroup } from "./safety.ts";
import { type Budget, type Scope, Script } from "./scopes.ts";
import { TupleSet } from "./tuple-set.ts";

export interface SearchOptions {
  readonly statesMax: number;
  /** False: only harm counts (safety.ts, the core's assertions), not the rules of single steps. */
  readonly checksSteps: boolean;
  /** Sees each distinct state but the first. */
  readonly onState?: (group: Group) => void;
}

export type Outcome = {
  /** Distinct in replicas, disks, letters, past, or what is left of the budget. */
  readonly states: number;
  /** Everything within so many moves of the prefix was seen. */
  readonly depth: number;
} & (
  | { readonly kind: "exhausted" | "cutShort" }
  | { readonly kind: "violated"; readonly what: string; readonly trace: readonly string[] }
);

interface Move {
  readonly previous: Move | undefined;
  readonly place: number;
  readonly event: Event;
}

/** What is left of a budget: each event that it allows but letters, and what is left after it. */
interface Allowance {
  readonly id: number;
  readonly next: Map<Event, Allowance>;
}

interface Reached {
  readonly group: Group;
  readonly left: Allowance;
  readonly by: Move | undefined;
}

export function search(scope: Scope, options: SearchOptions): Outcome {
  const groups = new Groups(options.checksSteps);
  const script = new Script(groups);
  const seen = new TupleSet(idsOf(script.group).length + 1);
  const isNew = (group: Group, left: Allowance): boolean => {
    const ids = idsOf(group);
    ids.push(left.id);
    return seen.add(ids);
  };
  let next: Reached[] = [];
  let move: Move | undefined;
  const visit = (from: Reached, place: number, event: Event, left: Allowance): void => {
    move = { previous: from.by, place, event };
    const group = groups.after(from.group, place, event);
    if (group === undefined || !isNew(group, left)) return;
    checkGroup(group.replicas, group.memory.past);
    options.onState?.(group);
    next.push({ group, left, by: move });
  };
  let depth = 0;
  try {
    scope.prefix(script);
    const whole = allowanceOf(scope.budget, new Pool());
    isNew(script.group, whole);
    for (next.push({ group: script.group, left: whole, by: undefined }); next.length > 0; depth++) {
      const level = next;
      next = [];
      for (const from of level) {
        if (seen.size >= options.statesMax) return { kind: "cutShort", states: seen.size, depth };
        for (const place of from.group.replicas.keys()) {
          for (const letter of lettersTo(from.group, place)) visit(from, place, letter, from.left);
          for (const [event, left] of from.left.next) visit(from, place, event, left);
        }
      }
    }
    return { kind: "exhausted", states: seen.size, depth: depth - 1 };
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error;
    const trace = traceOf(move);
    return { kind: "violated", states: seen.size, depth, what: error.message, trace };
  }
}

function allowanceOf(budget: Budget, pool: Pool<Allowance>): Allowance {
  const allowance = pool.get(JSON.stringify(budget), (id) => ({ id, next: new Map() }));
  const { next } = allowance;
  if (next.size > 0) return allowance;
  next.set("sync", allowance).set("fetch", allowance);
  for (const stimulus of STIMULI) {
    const count = budget[stimulus] ?? 0;
    if (count > 0) next.set(stimulus, allowanceOf({ ...budget, [stimulus]: count - 1 }, pool));
  }
  return allowance;
}

function traceOf(move: Move | undefined): readonly string[] {
  if (move === undefined) return [];
  const { previous, place, event } = move;
  const what =
    typeof event === "string" ? event : `from ${event.from} ${JSON.stringify(event.message)}`;
  return [...traceOf(previous), `${place + 1}: ${what}`];
}
