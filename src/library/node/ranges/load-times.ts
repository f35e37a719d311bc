/**
 * How long this process's `acquired` listeners have taken. A shard's leader tells a hung load from
 * a slow one by those that have finished (law 50).
 */

export class LoadTimes {
  /** By keyspace name. */
  readonly longestMs: Map<string, number> = new Map();
  /** undefined: no load has finished. */
  lastEndedMs: number | undefined;

  note(keyspace: string, startMs: number, nowMs: number): void {
    const tookMs = Math.ceil(nowMs - startMs);
    this.longestMs.set(keyspace, Math.max(tookMs, this.longestMs.get(keyspace) ?? 0));
    this.lastEndedMs = nowMs;
  }
}
