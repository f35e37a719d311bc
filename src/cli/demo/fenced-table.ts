/**
 * Values in a LevelDB that fences them: for each key span it remembers the largest epoch under
 * which that was ever used, and refuses older ones. Value, epoch and answer go into one batch, so
 * that a crash leaves all of them or none.
 *
 * It is also the memory of epochs that a seat needs, kept with the data that they fence.
 */

import { Level } from "level";
import {
  type Bytes,
  failed,
  ok,
  type OperationId,
  type Refusal,
  refusal,
  type Result,
} from "../../library/client/index.ts";
import {
  type Epoch,
  EpochMap,
  type EpochMapChange,
  type EpochMemory,
  epochToText,
  type FenceToken,
  type RememberedEpoch,
  type Span,
  spanKey,
  textToEpoch,
} from "../../library/fence/index.ts";
import type { PutAnswer, Store, Write } from "./store.ts";

export class FencedTable implements Store, EpochMemory {
  readonly #db: Level<string, string>;
  readonly #epochs = new EpochMap();
  /**
   * Writes go one by one: what was checked before a batch still holds when that is written. Once
   * one is rejected, so are all: LevelDB would put them behind a torn record, and lose them there.
   */
  #lastWrite: Promise<unknown> = Promise.resolve();

  private constructor(db: Level<string, string>) {
    this.#db = db;
  }

  /** LevelDB's lock keeps other processes out. */
  static async open(folder: string): Promise<FencedTable> {
    const db = new Level<string, string>(folder);
    await db.open();
    const table = new FencedTable(db);
    for await (const text of db.values({ gt: "epoch/", lt: "epoch0" })) {
      const epoch = textToEpoch(text);
      if (epoch === undefined) throw new Error(`${folder}: a remembered epoch is damaged`);
      table.#epochs.apply({ put: [epoch], drop: [] });
    }
    return table;
  }

  async get(token: FenceToken, key: Bytes): Promise<Result<Bytes | undefined, Refusal>> {
    // Reading is a use: from now on no earlier owner may change what this one has seen.
    if (this.#judge(token, key) === undefined) await this.remember([token]);
    const stale = this.#judge(token, key);
    if (stale !== undefined) return failed(stale);
    const value = await this.#db.get(valueKey(token, key));
    return ok(value === undefined ? undefined : Buffer.from(value, "base64"));
  }

  put(token: FenceToken, { key, value, operation }: Write): Promise<Result<PutAnswer, Refusal>> {
    return this.#inTurn(async () => {
      const stale = this.#judge(token, key);
      if (stale !== undefined) return failed(stale);
      const earlier = earlierAnswer(operation, await this.#db.get(operationKey(operation)));
      if (earlier !== undefined) return earlier;

      const { epoch } = token;
      const change = this.#epochs.changeFor([token]);
      const batch = this.#batchOf(change);
      batch.put(valueKey(token, key), Buffer.from(value).toString("base64"));
      batch.put(operationKey(operation), JSON.stringify({ sequence: operation.sequence, epoch }));
      await batch.write({ sync: true });
      this.#epochs.apply(change);
      return ok({ epoch, replayed: false });
    });
  }

  /** Resolves when the epochs are durable. */
  async remember(epochs: readonly RememberedEpoch[]): Promise<void> {
    if (this.#epochs.changeFor(epochs).put.length === 0) return;
    await this.#inTurn(async () => {
      const change = this.#epochs.changeFor(epochs);
      await this.#batchOf(change).write({ sync: true });
      this.#epochs.apply(change);
    });
  }

  highWater(keyspace: string, span: Span): Epoch {
    return this.#epochs.highWater(keyspace, span);
  }

  lowWater(keyspace: string, span: Span): Epoch {
    return this.#epochs.lowWater(keyspace, span);
  }

  marks(): Iterable<RememberedEpoch> {
    return this.#epochs.marks();
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#lastWrite]);
    await this.#db.close();
  }

  /** By key and not by range: ranges are split and merged, and the key stays. */
  #judge({ epoch, keyspace }: FenceToken, key: Bytes): Refusal | undefined {
    const current = this.highWater(keyspace, { startKey: key, endKey: Buffer.from([...key, 0]) });
    if (epoch >= current) return undefined;
    const metadata = { keyspace, epoch: String(epoch), currentEpoch: String(current) };
    return refusal("STALE_EPOCH", `stale epoch ${epoch}, current is ${current}`, { metadata });
  }

  #batchOf({ drop, put }: EpochMapChange): ReturnType<Level<string, string>["batch"]> {
    const batch = this.#db.batch();
    for (const old of drop) batch.del(`epoch/${spanKey(old)}`);
    for (const next of put) batch.put(`epoch/${spanKey(next)}`, epochToText(next));
    return batch;
  }

  #inTurn<T>(write: () => Promise<T>): Promise<T> {
    const written = this.#lastWrite.then(write);
    this.#lastWrite = written;
    return written;
  }
}

/** What a repeated operation is answered with; undefined: it is a new one. */
export type EarlierAnswers = (operation: OperationId) => Result<PutAnswer, Refusal> | undefined;

/** Reads each client's last write from a table that is not open. The folder need not exist. */
export async function readEarlierAnswers(folder: string): Promise<EarlierAnswers> {
  const db = new Level<string, string>(folder);
  await db.open();
  try {
    const last = new Map(await db.iterator({ gt: "operation/", lt: "operation0" }).all());
    return (operation) => earlierAnswer(operation, last.get(operationKey(operation)));
  } finally {
    await db.close();
  }
}

function earlierAnswer(
  operation: OperationId,
  text: string | undefined,
): ReturnType<EarlierAnswers> {
  if (text === undefined) return undefined;
  const last = JSON.parse(text) as { readonly sequence: number; readonly epoch: number };
  if (operation.sequence > last.sequence) return undefined;
  if (operation.sequence === last.sequence) return ok({ epoch: last.epoch, replayed: true });
  return failed(refusal("EXPIRED_ID", "its client has since sent later writes; read the value"));
}

/** A keyspace that took a deleted one's name has another floor, so it sees none of its values. */
function valueKey({ epochFloor, keyspace }: FenceToken, key: Bytes): string {
  const generation = (epochFloor ?? 0) === 0 ? "" : `@${epochFloor}`;
  return `value/${keyspace}${generation}/${Buffer.from(key).toString("hex")}`;
}

/** One record for each client, since it has one write under way at a time. */
function operationKey({ clientId }: OperationId): string {
  return `operation/${clientId}`;
}
