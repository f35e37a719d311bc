/**
 * Writes a snapshot piece by piece: pulls records from the tables only as far as the next piece
 * needs them. Relies on each table for records that stay as they were when the cut was opened.
 */

import { assert } from "../../../../common/base/assert.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { ByteWriter } from "../../../../common/base/codec.ts";
import type { SnapshotCut } from "../../group.ts";
import { Digest } from "../digest.ts";
import {
  END_TAG,
  endCodec,
  FRAME_BYTES_MAX,
  positionCodec,
  preludeOf,
  type SnapshotForm,
  type SnapshotPosition,
  type Stored,
} from "./snapshot-form.ts";
import type { KeepView, TableState } from "./table.ts";

/** Small enough to be encoded in a few milliseconds, large enough to be few. */
const PIECE_BYTES: number = 32 * 1024;

export class RecordCut<State extends TableState> implements SnapshotCut {
  readonly revision: Revision;
  /** One for each table that has not been written completely. */
  readonly #writers: ((writer: ByteWriter) => boolean)[];
  readonly #pieceBytes: number;
  readonly #views: { close(): void }[] = [];
  /** Encoded and not yet given out. */
  readonly #out = new ByteWriter();
  readonly #frame = new ByteWriter();
  /** Of what was given out; for the end mark, of all before it. */
  readonly #digest = new Digest();
  #recordCount = 0;
  #isEnded = false;
  #isClosed = false;

  constructor(
    form: SnapshotForm,
    position: SnapshotPosition,
    { state, tables }: Stored<State>,
    pieceBytes: number = PIECE_BYTES,
  ) {
    this.revision = position.revision;
    this.#pieceBytes = pieceBytes;
    const keep: KeepView = (view) => {
      this.#views.push(view);
      return view;
    };
    this.#writers = tables.map((one) => one.cut(state, keep));
    for (const byte of preludeOf(form, state.version)) this.#out.byte(byte);
    positionCodec.write(this.#frame, position);
    this.#endFrame();
  }

  next(): Bytes | undefined {
    assert(!this.#isClosed, "a closed cut gives nothing more");
    while (this.#out.length < this.#pieceBytes && !this.#isEnded) this.#encodeNext();
    if (this.#out.length === 0) return undefined;
    const piece = this.#out.takeFront(this.#pieceBytes);
    this.#digest.update(piece);
    return piece;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const view of this.#views) view.close();
  }

  #encodeNext(): void {
    while (this.#writers[0]?.(this.#frame) === false) this.#writers.shift();
    if (this.#writers.length === 0) {
      this.#isEnded = true;
      this.#digest.update(this.#out.view());
      this.#frame.byte(END_TAG);
      const end = { recordCount: this.#recordCount, digest: this.#digest.hex() };
      endCodec.write(this.#frame, end);
    } else {
      this.#recordCount++;
    }
    this.#endFrame();
  }

  #endFrame(): void {
    assert(this.#frame.length <= FRAME_BYTES_MAX, "a snapshot's record can be read again");
    this.#out.bytesFrom(this.#frame);
  }
}

/** The digest of all bytes that a cut gives from here on. Closes it. */
export function digestOfCut(cut: SnapshotCut): string {
  const digest = new Digest();
  for (let piece = cut.next(); piece !== undefined; piece = cut.next()) digest.update(piece);
  cut.close();
  return digest.hex();
}
