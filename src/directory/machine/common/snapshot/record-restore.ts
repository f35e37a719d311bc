/**
 * Reads a snapshot piece by piece and gives its records to their tables. Total: any bytes give an
 * error or a state, and memory grows with the bytes that came, whatever lengths they claim.
 */

import {
  generationOf,
  type GroupId,
  type LogTimeMs,
  type Revision,
} from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { ByteReader, decode } from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { SnapshotRestore } from "../../group.ts";
import { Digest } from "../digest.ts";
import {
  END_TAG,
  endCodec,
  formNumber,
  FRAME_BYTES_MAX,
  judgePrelude,
  positionCodec,
  PRELUDE_BYTES,
  type SnapshotForm,
  type Stored,
} from "./snapshot-form.ts";
import type { Loader, TableState } from "./table.ts";

interface RestoredState extends TableState {
  generation: number;
  revision: Revision;
  timeMs: LogTimeMs;
}

type Stage = "prelude" | "position" | "records" | "ended" | "finished";

export class RecordRestore<State extends RestoredState> implements SnapshotRestore {
  readonly #form: SnapshotForm;
  readonly #group: GroupId;
  readonly #state: State;
  /** The tables that have not ended yet. The first one is being loaded. */
  readonly #tables: {
    readonly tags: readonly number[];
    readonly loader: Required<Loader<ByteReader>>;
  }[];
  readonly #install: () => void;
  readonly #digest = new Digest();
  #stage: Stage = "prelude";
  #failure: string | undefined;
  #recordCount = 0;
  #formVersion: number | undefined;
  /** The first #length bytes are a part that is not complete yet. */
  #buffer: Bytes = new Uint8Array(0);
  #length = 0;

  /** `install` makes the state, which is empty at first, the machine's own. */
  constructor(
    form: SnapshotForm,
    group: GroupId,
    { state, tables }: Stored<State>,
    install: () => void,
  ) {
    this.#form = form;
    this.#group = group;
    this.#state = state;
    this.#tables = tables.map((one) => ({ tags: one.tags, loader: one.load(state) }));
    this.#install = install;
  }

  get isWhole(): boolean {
    return this.#failure === undefined && this.#stage === "ended";
  }

  accept(bytes: Bytes): Result<void, string> {
    if (this.#failure !== undefined) return failed(this.#failure);
    this.#append(bytes);
    this.#failure = this.#consume();
    return this.#failure === undefined ? ok(undefined) : failed(this.#failure);
  }

  finish(): Result<void, string> {
    if (this.#failure !== undefined) return failed(this.#failure);
    if (this.#stage !== "ended") {
      return failed("the snapshot is cut short or was used before: fetch it again");
    }
    this.#stage = "finished";
    this.#install();
    return ok(undefined);
  }

  #append(bytes: Bytes): void {
    const length = this.#length + bytes.length;
    if (length > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(length, this.#buffer.length * 2));
      larger.set(this.#buffer.subarray(0, this.#length));
      this.#buffer = larger;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length = length;
  }

  /** Takes all complete parts from the buffer. */
  #consume(): string | undefined {
    let at = 0;
    let hashed = 0;
    let failure: string | undefined;
    while (failure === undefined) {
      const part = this.#nextPart(at);
      if (typeof part === "string") return part;
      if (part === undefined) break;
      // The digest of all bytes before the end mark stands in it: it is due when the mark is seen.
      const tag = part.start < part.end ? this.#buffer[part.start] : undefined;
      if (this.#stage === "records" && tag === END_TAG) {
        this.#digest.update(this.#buffer.subarray(hashed, at));
        hashed = part.end;
      }
      const isRecord = this.#stage === "records" && tag !== END_TAG;
      failure = isRecord
        ? this.#record(tag, new ByteReader(this.#buffer, part.start, part.end))
        : this.#take(this.#buffer.subarray(part.start, part.end));
      at = part.end;
    }
    if (failure === undefined) {
      this.#digest.update(this.#buffer.subarray(hashed, at));
      this.#buffer.copyWithin(0, at, this.#length);
      this.#length -= at;
    }
    return failure;
  }

  /** The prelude or frame at a position; undefined: it is not complete; a text: it is wrong. */
  #nextPart(at: number): { readonly start: number; readonly end: number } | string | undefined {
    if (this.#stage === "ended" || this.#stage === "finished") {
      return this.#length > at ? "bytes follow the snapshot's end: fetch it again" : undefined;
    }
    let start = at;
    let length = PRELUDE_BYTES;
    if (this.#stage !== "prelude") {
      length = 0;
      for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
        if (start === this.#length) return undefined;
        byte = this.#buffer[start++] as number;
        length += (byte & 0x7f) * factor;
        const isBad = length > FRAME_BYTES_MAX || start - at > 4 || (byte === 0 && factor > 1);
        if (isBad) return DAMAGED;
      }
    }
    const end = start + length;
    if (end > this.#length) return undefined;
    return { start, end };
  }

  #take(payload: Bytes): string | undefined {
    switch (this.#stage) {
      case "prelude":
        this.#stage = "position";
        this.#formVersion = payload[PRELUDE_BYTES - 1];
        return judgePrelude(this.#form, payload);
      case "position":
        this.#stage = "records";
        return this.#begin(payload);
      case "records":
        return this.#end(payload.subarray(1));
      case "ended":
      case "finished":
        return DAMAGED;
    }
  }

  #begin(payload: Bytes): string | undefined {
    const position = decode(positionCodec, payload);
    if (!position.ok) return DAMAGED;
    const { group, revision, timeMs } = position.value;
    // A server starts in generation 0, and learns of a restore from its first snapshot.
    if (this.#state.revision === 0) this.#state.generation = generationOf(revision);
    if (group !== this.#group || generationOf(revision) !== this.#state.generation) {
      const own = `group ${this.#group}, generation ${this.#state.generation}`;
      const theirs = `group ${group}, generation ${generationOf(revision)}`;
      return `the snapshot is of ${theirs} and this replica of ${own}: give it one of its own`;
    }
    this.#state.revision = revision;
    this.#state.timeMs = timeMs;
    return undefined;
  }

  #record(tag: number | undefined, payload: ByteReader): string | undefined {
    this.#recordCount++;
    const wrong = this.#endTablesBefore(tag) ?? this.#load(payload);
    return wrong === undefined ? undefined : `${DAMAGED} (record ${this.#recordCount}: ${wrong})`;
  }

  #load(payload: ByteReader): string | undefined {
    const present = this.#tables[0];
    return present === undefined
      ? "its tag is unknown or out of order"
      : present.loader.take(payload);
  }

  #endTablesBefore(tag: number = END_TAG): string | undefined {
    while (this.#tables[0]?.tags.includes(tag) === false) {
      const wrong = this.#tables.shift()?.loader.end();
      if (wrong !== undefined) return wrong;
    }
    return undefined;
  }

  #end(payload: Bytes): string | undefined {
    const end = decode(endCodec, payload);
    if (!end.ok) return DAMAGED;
    const { recordCount, digest } = end.value;
    if (recordCount !== this.#recordCount) return `${DAMAGED} (records are missing)`;
    if (digest !== this.#digest.hex()) return `${DAMAGED} (its digest is another)`;
    const isOfItsForm = this.#formVersion === formNumber(this.#form, this.#state.version);
    if (!isOfItsForm) return `${DAMAGED} (its records are of another form)`;
    this.#stage = "ended";
    const wrong = this.#endTablesBefore(END_TAG);
    return wrong === undefined ? undefined : `${DAMAGED} (${wrong})`;
  }
}

const DAMAGED = "the snapshot is damaged: fetch it again from another server";
