/**
 * Benchmark results: rows, how they are judged against their floor and aim, and their JSON form. A
 * missed floor is a result like any other; only what could not be measured is a failure.
 */

import { z } from "zod";
import { median, type Spread, spreadOf } from "../statistics.ts";

export type Bound =
  | {
      readonly kind: "atLeast" | "atMost";
      readonly limit: number;
      /** Makes `limit` a factor: of the peer's value, or of the value of the row with this name. */
      readonly times: string | undefined;
    }
  /** Our median is no worse than the peer's worst round, so that noise alone does not lose. */
  | { readonly kind: "noWorse"; readonly better: "more" | "less" };

export function atLeast(limit: number, times?: string): Bound {
  return { kind: "atLeast", limit, times };
}

export function atMost(limit: number, times?: string): Bound {
  return { kind: "atMost", limit, times };
}

export interface RowHead {
  readonly name: string;
  readonly what: string;
  readonly unit: string;
  /** What the peer's figure is of, such as "etcd Put". */
  readonly against?: string;
  readonly floor?: Bound;
  readonly aim?: Bound;
}

export interface Row extends RowHead {
  readonly outcome: Outcome;
  readonly note: string;
}

export type Outcome =
  | { readonly kind: "measured"; readonly ours: Measured; readonly peer: Measured | undefined }
  | { readonly kind: "failed"; readonly why: string };

/** The median over the rounds, or what else stands for all of them, and how far they lie apart. */
export interface Measured {
  readonly value: number;
  readonly spread: Spread;
}

export function overRounds(values: readonly number[]): Measured {
  return { value: median(values), spread: spreadOf(values) };
}

const SpreadJson = z.object({ min: z.number(), max: z.number() }).nullable();

/** One element of the JSON file. Scripts read it, so fields are added and never changed. */
export const JsonRow = z.strictObject({
  name: z.string(),
  value: z.number().nullable(),
  unit: z.string().min(1),
  /** The floor. */
  budget: z.string().nullable(),
  /** Whether the floor holds. Null: there is none, no peer has run, or the scenario failed. */
  ok: z.boolean().nullable(),
  peer: z.number().nullable(),
  /** `value` divided by `peer`. */
  ratio: z.number().nullable(),
  note: z.string(),
  what: z.string(),
  against: z.string().nullable(),
  aim: z.string().nullable(),
  aimMet: z.boolean().nullable(),
  spread: SpreadJson,
  peerSpread: SpreadJson,
  /** The commit, the sizes and the machine. */
  run: z.string(),
});
export type JsonRow = z.infer<typeof JsonRow>;

/** The rows of one scenario, whose bounds may refer to each other. */
export function rowsToJson(rows: readonly Row[], run: string): JsonRow[] {
  return rows.map((row) => {
    const { name, unit, outcome, floor, aim } = row;
    const { ours, peer } = measuredOf(row);
    return {
      name,
      value: ours?.value ?? null,
      unit,
      budget: boundText(floor, unit),
      ok: holds(floor, row, rows),
      peer: peer?.value ?? null,
      ratio: ours && peer && peer.value !== 0 ? ours.value / peer.value : null,
      note: outcome.kind === "failed" ? `FAILED: ${outcome.why}` : row.note,
      what: row.what,
      against: row.against ?? null,
      aim: boundText(aim, unit),
      aimMet: holds(aim, row, rows),
      spread: ours?.spread ?? null,
      peerSpread: peer?.spread ?? null,
      run,
    };
  });
}

function measuredOf(row: Row | undefined): Record<"ours" | "peer", Measured | undefined> {
  return row?.outcome.kind === "measured" ? row.outcome : { ours: undefined, peer: undefined };
}

function holds(bound: Bound | undefined, row: Row, rows: readonly Row[]): boolean | null {
  const { ours, peer } = measuredOf(row);
  if (bound === undefined || ours === undefined) return null;
  if (bound.kind === "noWorse") {
    if (peer === undefined) return null;
    return bound.better === "more" ? ours.value >= peer.spread.min : ours.value <= peer.spread.max;
  }
  const { kind, limit, times } = bound;
  const other = times === "peer" ? peer : measuredOf(rows.find(({ name }) => name === times)).ours;
  const base = times === undefined ? 1 : other?.value;
  if (base === undefined) return null;
  return kind === "atLeast" ? ours.value >= limit * base : ours.value <= limit * base;
}

function boundText(bound: Bound | undefined, unit: string): string | null {
  if (bound === undefined) return null;
  if (bound.kind === "noWorse") return "no worse than peer";
  const { kind, limit, times } = bound;
  const of = times === undefined ? unit : `x ${times}`;
  return `${kind === "atLeast" ? ">=" : "<="} ${limit} ${of}`;
}
