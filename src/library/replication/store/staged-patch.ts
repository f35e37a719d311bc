/**
 * A patch that is too large for one batch (SPEC.md). Its pieces are stored beside the copy, which
 * stays complete and untouched. One write commits the patch, and it is then rolled forward a piece
 * at a time, by the next process if need be.
 *
 * From the commit until the last piece, the stored holding is partial and its version names the
 * patch. So a patch that cannot be finished leaves a copy that nobody trusts, and one whose span
 * has been written since is never resumed.
 */

import { concatBytes, prefixEnd, utf8ToBytes } from "../../../common/base/bytes.ts";
import { type Codec, decode, encode, list, struct, uint } from "../../../common/base/codec.ts";
import { type Span, spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
import { FORK, HOLDING, type Holding, type SharedHolding } from "../holdings/holding.ts";
import type { Holdings } from "../holdings/holdings.ts";
import { AGED_CHANGES } from "../messages.ts";
import {
  type Change,
  changeBytes,
  type DataRange,
  type Entry,
  isVoid,
  type RangeMover,
} from "../range-mover.ts";
import { type Fork, UNWRITTEN } from "../holdings/version.ts";
import { entryOf, isEmpty, pagesOf } from "./reading.ts";
import { StoreError } from "./watched-store.ts";

const NAMESPACE = "#patches";
const COMMITS = "#commit/";
const TRIES_AT_START = 3;

interface Commit {
  /** The pieces from `next` up to `count` have yet to be applied. */
  readonly next: number;
  readonly count: number;
  /** These three make the copy's holding afterwards. */
  readonly holding: SharedHolding;
  readonly forks: readonly Fork[];
  readonly horizonMs: number;
}

const COMMIT = struct<Commit>({
  next: uint,
  count: uint,
  holding: HOLDING,
  forks: list(FORK),
  horizonMs: uint,
});

export interface PatchParts {
  readonly store: RangeMover;
  readonly holdings: Holdings;
  /** The size of a piece, and of the longest value that is stored for one. */
  readonly pageBytes: number;
}

/** The patch cannot be finished, and trying again would not help. */
export class BrokenPatch extends Error {
  override readonly name = "BrokenPatch";
}

export class StagedPatch {
  readonly #with: PatchParts;
  readonly #id: string;
  #count = 0;
  #isCommitted = false;
  #isRolledForward = false;

  /** No other patch of this process may have the same id. */
  constructor(parts: PatchParts, id: string) {
    this.#with = parts;
    this.#id = id;
  }

  /**
   * Finishes the patches that the last process committed, and drops all others. Rejects if the
   * store cannot be written.
   */
  static async recover(parts: PatchParts): Promise<void> {
    const { holdings, store } = parts;
    const all = { namespace: NAMESPACE, span: WHOLE_SPAN };
    // A piece that cannot be read must not keep the node from starting.
    if (await isEmpty(store, all).catch(() => false)) return;
    for (const { span, version } of holdings.all()) {
      if (version?.nodeId.startsWith(COMMITS) !== true) continue;
      const patch = new StagedPatch(parts, version.nodeId.slice(COMMITS.length));
      await patch.#resume(span);
    }
    await store.drop(all);
  }

  /** After a failure the patch can only be dropped. */
  async add(changes: readonly Change[]): Promise<void> {
    const { holdings, pageBytes, store } = this.#with;
    const entries: Entry[] = [];
    for (const piece of piecesOf(changes, pageBytes)) {
      const [prefix, bytes] = [this.#prefixOf(this.#count++), encode(AGED_CHANGES, piece)];
      for (let at = 0; at < bytes.length; at += pageBytes) {
        const key = utf8ToBytes(prefix + String(at).padStart(10, "0"));
        entries.push({ key, value: bytes.slice(at, at + pageBytes) });
      }
    }
    await holdings.locked(this.#pieces, () => store.apply([{ namespace: NAMESPACE, entries }]));
  }

  /**
   * Commits the patch and rolls it forward. Needs the range's lock, and may be called again after a
   * StoreError. In memory the copy is complete meanwhile, so that the node accepts a grant.
   * Whatever reads the copy waits for the lock.
   */
  async finish(holding: Holding, afterPiece: () => Promise<void>): Promise<void> {
    const { holdings } = this.#with;
    if (!this.#isCommitted) {
      const { forks = [], horizonMs = 0 } = holding;
      const commit = { next: 0, count: this.#count, holding, forks, horizonMs };
      await holdings.write(this.#unfinished(holding), [this.#record(commit)]);
      this.#isCommitted = true;
    }
    holdings.note(holding);
    try {
      if (!this.#isRolledForward) await this.#rollForward(await this.#readCommit(), afterPiece);
    } catch (error) {
      holdings.note(this.#unfinished(holding));
      throw error;
    }
    await holdings.write(holding, [this.#record(undefined)]);
  }

  /** Of a patch that was rolled forward only the commit is left, which the next start needs. */
  async drop(): Promise<void> {
    const { holdings, store } = this.#with;
    if (this.#isRolledForward) return;
    await holdings.locked(this.#pieces, async () => {
      await store.apply([this.#record(undefined)]);
      await store.drop(this.#pieces);
    });
  }

  /** A copy whose patch cannot be read stays partial, and its owner compares it. */
  async #resume(span: Span): Promise<void> {
    for (let tries = 0; tries < TRIES_AT_START; tries++) {
      try {
        const commit = await this.#readCommit();
        const { forks, holding, horizonMs } = commit;
        if (!spansEqual(holding.span, span)) return;
        await this.#rollForward(commit, async () => {});
        const finished = { ...holding, forks, horizonMs };
        return await this.#with.holdings.write(finished, [this.#record(undefined)]);
      } catch (error) {
        if (error instanceof BrokenPatch) return;
        if (!(error instanceof StoreError) || this.#isRolledForward) throw error;
      }
    }
  }

  async #rollForward(commit: Commit, afterPiece: () => Promise<void>): Promise<void> {
    const { store } = this.#with;
    for (let at = commit.next; at < commit.count; at++) {
      const stored: Entry[] = [];
      for await (const page of pagesOf(store, rangeOf(this.#prefixOf(at)))) stored.push(...page);
      const bytes = concatBytes(...stored.flatMap(({ value }) => value ?? []));
      const changes = read(AGED_CHANGES, bytes);
      const used = stored.map(({ key }) => ({ key, value: undefined }));
      const rest = this.#record({ ...commit, next: at + 1 });
      await store.apply([...changes, { namespace: NAMESPACE, entries: used }, rest]);
      if (await ignoresVoids(store, changes)) {
        throw new BrokenPatch("its store cannot replace a receipt");
      }
      await afterPiece();
    }
    this.#isRolledForward = true;
  }

  async #readCommit(): Promise<Commit> {
    const { value } = await entryOf(this.#with.store, NAMESPACE, utf8ToBytes(this.#name));
    return read(COMMIT, new Uint8Array(value ?? []));
  }

  #record(commit: Commit | undefined): Change {
    const entry = { key: utf8ToBytes(this.#name), value: commit && encode(COMMIT, commit) };
    return { namespace: NAMESPACE, entries: [entry] };
  }

  #unfinished({ copyId, epoch, horizonMs, keyspace, namespace, span }: Holding): Holding {
    const version = { ...UNWRITTEN, nodeId: this.#name };
    return { keyspace, namespace, span, role: "partial", epoch, copyId, version, horizonMs };
  }

  /** No node has such an id. */
  get #name(): string {
    return COMMITS + this.#id;
  }

  get #pieces(): DataRange {
    return rangeOf(`piece/${this.#id}/`);
  }

  #prefixOf(piece: number): string {
    return `piece/${this.#id}/${String(piece).padStart(10, "0")}/`;
  }
}

/** A faulty store may keep the first receipt of an id, and not the last. */
export async function ignoresVoids(
  store: RangeMover,
  changes: readonly Change[],
): Promise<boolean> {
  const latest = new Map(
    changes.flatMap(({ receipt }) => (receipt ? [[receipt.id, receipt]] : [])),
  );
  const voided = [...latest.values()].filter(isVoid);
  return !(await Promise.all(voided.map(({ id }) => store.receipt(id)))).every(isVoid);
}

function* piecesOf(changes: readonly Change[], maxBytes: number): Generator<Change[]> {
  let [piece, bytes]: [Change[], number] = [[], 0];
  for (const change of changes) {
    piece.push(change);
    bytes += changeBytes(change);
    if (bytes < maxBytes) continue;
    yield piece;
    [piece, bytes] = [[], 0];
  }
  if (piece.length > 0) yield piece;
}

function rangeOf(prefix: string): DataRange {
  const startKey = utf8ToBytes(prefix);
  return { namespace: NAMESPACE, span: { startKey, endKey: prefixEnd(startKey) } };
}

function read<T>(codec: Codec<T>, bytes: Uint8Array): T {
  const decoded = decode(codec, bytes);
  if (!decoded.ok) throw new BrokenPatch(`a staged patch cannot be read: ${decoded.error}`);
  return decoded.value;
}
