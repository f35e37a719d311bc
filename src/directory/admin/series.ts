// How a series of /metrics is declared: its name, type and help text, and how its samples follow
// from a snapshot of the process.
import type { MetricsSnapshot } from "./port.ts";

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface Series<Snapshot = MetricsSnapshot> {
  readonly name: string;
  readonly type: "gauge" | "counter";
  readonly help: string;
  samples(snapshot: Snapshot): readonly Sample[];
}
