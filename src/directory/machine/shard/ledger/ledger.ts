/**
 * The ledger: a shard's ownership history (law 32), as replicated state. Records are kept encoded,
 * in blocks, and the oldest block is dropped by size alone, so no clock decides what is kept.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { byteString, ByteWriter, struct, uint } from "../../../../common/base/codec.ts";
import { type Table, table, type TableState } from "../../common/snapshot/table.ts";
import type { SplitId } from "../ranges/store/row-keys.ts";
import type { Owner } from "../types.ts";
import {
  type Heading,
  type LedgerRecord,
  type Position,
  positionCodec,
  recordCodec,
  RowWriter,
} from "./records.ts";
import { MOVES_VERSION as version } from "../../common/versions.ts";

/** Replicas must agree on these two, so a change needs a new cluster version. */
export const LEDGER_BYTES_MAX: number = 8 * 1024 * 1024;
const BLOCK_BYTES = 16 * 1024;

interface Block {
  readonly bytes: Bytes;
  readonly last: Position;
}

type Stored =
  | ({ readonly kind: "ledger"; readonly open: Bytes } & Pick<
      Ledger,
      "floor" | "wallMs" | "stampedAtMs" | "droppedCount"
    >)
  | ({ readonly kind: "block" } & Block);

export class Ledger {
  /** Every change after it is kept. Revision 0: every change that this shard has made. */
  floor: Position;
  /** The latest stamp, and the log time of its entry. 0: there is none in this generation. */
  wallMs = 0;
  stampedAtMs = 0;
  /** The number of the oldest block that is kept. */
  droppedCount = 0;
  readonly #blocks: Block[] = [];
  #blockBytes = 0;
  readonly #open = new ByteWriter();
  readonly #rows = new RowWriter();

  constructor(floor: Position) {
    this.floor = floor;
  }

  /** Blocks from a number downwards, by default from the newest, and the number after them. */
  page(count: number, from: number = Infinity): { blocks: Bytes[]; next: number | undefined } {
    const blocks: Bytes[] = [];
    let at = Math.min(from - this.droppedCount, this.#blocks.length);
    for (; at >= 0 && blocks.length < count; at--) {
      blocks.push(this.#blocks[at]?.bytes ?? this.#open.finish());
    }
    return { blocks, next: at < 0 ? undefined : this.droppedCount + at };
  }

  /** The first block that may hold records of the revision. */
  blockOf(revision: Revision): number {
    const at = this.#blocks.findIndex(({ last }) => last.revision >= revision);
    return this.droppedCount + (at < 0 ? this.#blocks.length : at);
  }

  add(record: LedgerRecord): void {
    recordCodec.write(this.#open, record);
    if (this.#open.length < BLOCK_BYTES) return;
    const { revision, wallMs } = record.at;
    this.#keep({ bytes: this.#open.finish(), last: { revision, wallMs } });
    this.#open.clear();
  }

  /** Call {@link endRows} after the last row of a change. A large one takes several records. */
  addRow(at: Heading, id: SplitId, owner?: Owner, epoch?: Epoch): void {
    this.#rows.add(id, owner, epoch);
    if (this.#rows.length >= BLOCK_BYTES) this.endRows(at);
  }

  endRows(at: Heading): void {
    if (this.#rows.length > 0) this.add({ kind: "rows", at, rows: this.#rows.take() });
  }

  cut(): readonly Stored[] {
    const { floor, wallMs, stampedAtMs, droppedCount } = this;
    return [
      { kind: "ledger", floor, wallMs, stampedAtMs, droppedCount, open: this.#open.finish() },
      ...this.#blocks.map(({ bytes, last }): Stored => ({ kind: "block", bytes, last })),
    ];
  }

  load(stored: Stored): void {
    if (stored.kind === "block") return this.#keep(stored);
    this.droppedCount = stored.droppedCount;
    this.wallMs = stored.wallMs;
    this.stampedAtMs = stored.stampedAtMs;
    for (const byte of stored.open) this.#open.byte(byte);
  }

  #keep(block: Block): void {
    this.#blocks.push(block);
    this.#blockBytes += block.bytes.length;
    while (this.#blockBytes > LEDGER_BYTES_MAX - BLOCK_BYTES) {
      const oldest = defined(this.#blocks.shift(), "the bytes are those of blocks");
      this.#blockBytes -= oldest.bytes.length;
      this.floor = oldest.last;
      this.droppedCount++;
    }
  }
}

interface State extends TableState {
  readonly timeMs: number;
  ledger: Ledger | undefined;
}

export const LEDGER_TABLE: Table<State> = table<State, Stored>({
  position: 115,
  records: {
    ledger: {
      tag: 115,
      version,
      after: ["start"],
      fields: struct({
        floor: positionCodec,
        wallMs: uint,
        stampedAtMs: uint,
        droppedCount: uint,
        open: byteString,
      }),
    },
    block: {
      tag: 116,
      version,
      after: ["ledger", "block"],
      fields: struct({ bytes: byteString, last: positionCodec }),
    },
  },
  cut: ({ ledger }) => ledger?.cut() ?? [],
  load: (state) => ({
    take(stored) {
      if (stored.kind === "ledger") {
        if (stored.stampedAtMs > state.timeMs) return "the ledger's stamp is of a later entry";
        state.ledger = new Ledger(stored.floor);
      }
      state.ledger?.load(stored);
      return undefined;
    },
  }),
});
