// What each key may be read as (law 57). That is its last acknowledged value, or that of a later
// write whose outcome is unknown. The oracle allows more only where an operator has accepted a
// loss, or where neither the map nor any node can know of it. It sees only what the test did, and
// which values the nodes' stores hold.
import { KEYS, NOT_FOUND, UNSERVED } from "../site.ts";

/** The value of a key in each node's store, by node id. Every write has a value of its own. */
export type Holdings = (key: string) => ReadonlyMap<string, readonly string[]>;

class KeyPast {
  allowed = new Set([NOT_FOUND]);
  /** Every value that a write may have given it. */
  readonly written = new Set<string>();
  /** Until its loss is excused. */
  acknowledged: { readonly value: string; readonly atMs: number } | undefined;
  /** The nodes that lost the acknowledged value with their disks. */
  readonly destroyedOn = new Set<string>();

  excuse(mayBeEmpty = true): void {
    for (const value of this.written) this.allowed.add(value);
    if (mayBeEmpty) this.allowed.add(NOT_FOUND);
    this.acknowledged = undefined;
  }
}

/** A keyspace, from its creation to its deletion. */
class Life {
  readonly keys = new Map(KEYS.map((key) => [key, new KeyPast()]));
  /** Whether it has taken a write since it was created or brought back. */
  isWritten = false;
  /** Of a purged one: when that was, and the nodes that still remember it. */
  purge: { readonly atMs: number; readonly nodeIds: Set<string> } | undefined;

  /** Describes the values that do not fit. */
  misfits(values: readonly string[]): string[] {
    return [...this.keys].flatMap(([key, { allowed }], at) => {
      const value = values[at] ?? UNSERVED;
      if (value === UNSERVED || this.purge?.nodeIds.size === 0) return [];
      const fits = this.purge === undefined ? allowed : new Set([NOT_FOUND]);
      return fits.has(value) ? [] : `${key} is ${value}, and not ${[...fits].join(" or ")}`;
    });
  }
}

export class Oracle {
  readonly #holdings: Holdings;
  #current: Life | undefined = new Life();
  #past: Life[] = [];
  /** By node: the cluster has logged a position of its store that covers the writes up to then. */
  readonly #loggedToMs = new Map<string, number>();
  /** How many deletions there were, and up to which of them the servers know. */
  #deletionCount = 0;
  #knownDeletionCount = 0;

  constructor(holdings: Holdings) {
    this.#holdings = holdings;
  }

  get hasKeyspace(): boolean {
    return this.#current !== undefined;
  }

  /**
   * Whether a deleted keyspace may come back, because the servers have forgotten its deletion and
   * no node has a write of a later one.
   */
  get mayRevive(): boolean {
    if (this.#knownDeletionCount === this.#deletionCount) return false;
    const keys = this.#current?.isWritten === true ? [...this.#current.keys.values()] : [];
    return keys.every(({ acknowledged }) => acknowledged === undefined);
  }

  /** A backup preserves this. */
  get knownDeletionCount(): number {
    return this.#knownDeletionCount;
  }

  /** Returns what is wrong with the values that were read. */
  judge(values: readonly string[]): string[] {
    if (values.every((value) => value === UNSERVED)) return [];
    const misfits = this.#current?.misfits(values) ?? ["a deleted keyspace is served"];
    if (misfits.length === 0 || !this.mayRevive) return misfits;
    const revived = this.#past.findLast((life) => life.misfits(values).length === 0);
    if (revived === undefined) return [...misfits, "and no deleted keyspace had these values"];
    this.#past = this.#lives.filter((life) => life !== revived);
    this.#current = revived;
    revived.isWritten = false;
    if (revived.purge !== undefined) for (const past of revived.keys.values()) past.excuse();
    if (revived.purge?.nodeIds.size === 0) revived.purge = undefined;
    return [];
  }

  noteWrite(value: string, outcomes: readonly string[], atMs: number): void {
    const life = this.#current;
    if (life === undefined) return;
    if (life.purge !== undefined) for (const key of KEYS) life.keys.set(key, new KeyPast());
    life.purge = undefined;
    for (const [at, past] of [...life.keys.values()].entries()) {
      past.written.add(value);
      past.allowed.add(value);
      if (outcomes[at] !== value) continue;
      past.allowed = new Set([value]);
      past.acknowledged = { value, atMs };
      past.destroyedOn.clear();
      life.isWritten = true;
    }
  }

  noteCreation(): void {
    this.#current ??= new Life();
  }

  /** For a purge, `erasedOn` names the running nodes that had some of the data. */
  noteDeletion(atMs: number, erasedOn?: readonly string[]): void {
    // If nothing was served since a restore, the test cannot tell which keyspace the map had.
    const deleted = this.mayRevive ? this.#lives : [this.#current ?? new Life()];
    for (const life of erasedOn === undefined ? [] : deleted)
      life.purge ??= { atMs, nodeIds: new Set(deleted.length === 1 ? erasedOn : []) };
    this.#past = this.#lives;
    this.#current = undefined;
    this.#knownDeletionCount = ++this.#deletionCount;
  }

  noteLogged(nodeId: string, toMs: number): void {
    this.#loggedToMs.set(nodeId, Math.max(toMs, this.#loggedToMs.get(nodeId) ?? 0));
  }

  /** `swap` gives the node the disks of an earlier time, or empty ones. */
  noteSwap(nodeId: string, imageMs: number, swap: () => void): void {
    for (const [key, past] of this.#keys) {
      if (this.#holders(key, past).includes(nodeId)) past.destroyedOn.add(nodeId);
    }
    swap();
    for (const { purge } of this.#lives)
      if (purge && imageMs <= purge.atMs) purge.nodeIds.delete(nodeId);
    this.#excuseUnknowable();
  }

  /** A new generation has no positions of stores, and knows only the deletions of its backup. */
  noteGeneration(knownDeletionCount: number): void {
    this.#loggedToMs.clear();
    this.#knownDeletionCount = knownDeletionCount;
    this.#excuseUnknowable();
  }

  /**
   * The operator is about to give these keys up. Even so, none may lose a value that a running node
   * has, and none may start empty while such a node has an older one.
   */
  noteAcceptance(keys: readonly string[], runningIds: readonly string[]): void {
    for (const [key, past] of this.#keys) {
      if (!keys.includes(key)) continue;
      if (this.#holders(key, past).some((id) => runningIds.includes(id))) continue;
      const held = runningIds.flatMap((id) => this.#holdings(key).get(id) ?? []);
      past.excuse(!held.some((value) => past.written.has(value)));
    }
    for (const nodeIds of this.#lives.map(({ purge }) => purge?.nodeIds ?? new Set<string>()))
      for (const id of nodeIds) if (!runningIds.includes(id)) nodeIds.delete(id);
  }

  /** The operator has chosen the map over what the nodes have shown. */
  noteOverruling(): void {
    for (const [, past] of this.#keys) past.excuse();
    for (const { purge } of this.#lives) purge?.nodeIds.clear();
  }

  get #lives(): Life[] {
    return this.#current === undefined ? this.#past : [...this.#past, this.#current];
  }

  get #keys(): (readonly [string, KeyPast])[] {
    return this.#lives.flatMap((life) => [...life.keys]);
  }

  /** The nodes that have the acknowledged value, or that of a later write. */
  #holders(key: string, { acknowledged, allowed }: KeyPast): string[] {
    if (acknowledged === undefined) return [];
    const held = [...this.#holdings(key)];
    return held.filter(([, values]) => values.some((one) => allowed.has(one))).map(([id]) => id);
  }

  /** A value is on no disk any more, and the servers have no position that would show that. */
  #excuseUnknowable(): void {
    for (const [key, past] of this.#keys) {
      const { acknowledged, destroyedOn } = past;
      if (acknowledged === undefined || this.#holders(key, past).length > 0) continue;
      const isUnlogged = (id: string): boolean =>
        (this.#loggedToMs.get(id) ?? 0) < acknowledged.atMs;
      if ([...destroyedOn].some(isUnlogged)) past.excuse();
    }
  }
}
