/**
 * What the root and the shard machine have in common: request ids, codecs, snapshots and digests,
 * all derived from a catalog of features. A subclass says what happens around each command.
 */

import { assert } from "../../../common/base/assert.ts";
import {
  type GroupId,
  type LogIndex,
  type LogTimeMs,
  type Revision,
  revisionOf,
} from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { decode, encode, type Kinded } from "../../../common/base/codec.ts";
import type { Result as Decoded } from "../../../common/base/result.ts";
import type { EntryMeta, SnapshotCut, SnapshotRestore } from "../group.ts";
import type { Catalog, MachineRequest } from "./feature.ts";
import type { OnceAnswer } from "./requests/answer-once.ts";
import type { RequestRefusal } from "./requests/request-ids.ts";
import { RequestMemory } from "./requests/request-memory.ts";
import { digestOfCut, RecordCut } from "./snapshot/record-cut.ts";
import { RecordRestore } from "./snapshot/record-restore.ts";
import type { SnapshotForm } from "./snapshot/snapshot-form.ts";
import type { TableState } from "./snapshot/table.ts";

export interface MachineState<Result> extends TableState {
  generation: number;
  /** Of the last applied entry. */
  revision: Revision;
  /** Log time of the last applied entry. */
  timeMs: LogTimeMs;
  readonly requests: RequestMemory<Result>;
}

export abstract class FeatureMachine<
  State extends MachineState<Result>,
  Scope,
  Command extends Kinded,
  Result extends Kinded,
> {
  readonly group: GroupId;
  readonly #catalog: Catalog<State, Scope, Command, Result>;
  readonly #form: SnapshotForm;
  readonly #emptyState: () => State;
  readonly #refuse = (reason: RequestRefusal, id: string): Result => this.refuse(reason, id);
  #state: State;

  constructor(
    group: GroupId,
    catalog: Catalog<State, Scope, Command, Result>,
    form: SnapshotForm,
    emptyState: () => State,
  ) {
    this.group = group;
    this.#catalog = catalog;
    this.#form = form;
    this.#emptyState = emptyState;
    this.#state = emptyState();
  }

  /**
   * To be read by views and checkers; only apply() changes it. A restored snapshot puts another
   * object in its place: hold the machine, not its state.
   */
  get state(): State {
    return this.#state;
  }

  get revision(): Revision {
    return this.#state.revision;
  }

  openCut(pieceBytes?: number): SnapshotCut {
    const state = this.#state;
    const position = { group: this.group, revision: state.revision, timeMs: state.timeMs };
    return new RecordCut(this.#form, position, { state, tables: this.#catalog.tables }, pieceBytes);
  }

  beginRestore(): SnapshotRestore {
    const state = this.#emptyState();
    state.generation = this.#state.generation;
    state.revision = this.#state.revision;
    return new RecordRestore(
      this.#form,
      this.group,
      { state, tables: this.#catalog.tables },
      () => {
        this.#state = state;
      },
    );
  }

  digest(): string {
    return digestOfCut(this.openCut());
  }

  encodeRequest(request: MachineRequest<Command>): Bytes {
    return encode(this.#catalog.requestCodec, request);
  }

  decodeRequest(bytes: Bytes): Decoded<MachineRequest<Command>, string> {
    return decode(this.#catalog.requestCodec, bytes);
  }

  encodeAnswer(answer: OnceAnswer<Result>): Bytes {
    return encode(this.#catalog.answerCodec, answer);
  }

  decodeAnswer(bytes: Bytes): Decoded<OnceAnswer<Result>, string> {
    return decode(this.#catalog.answerCodec, bytes);
  }

  /**
   * Moves the state to the first index of a later generation, and resets it (law 31). No request id
   * of the past is accepted there. Afterwards the machine is good for writing a snapshot only.
   */
  protected enterGeneration(generation: number, reset: (state: State) => void): void {
    const state = this.#state;
    assert(generation > state.generation, "generations only rise (law 2)");
    const requests = new RequestMemory(
      revisionOf(generation, 0 as LogIndex),
      this.#catalog.resultBytes,
    );
    const revision = revisionOf(generation, 1 as LogIndex);
    Object.assign(state, { generation, revision, timeMs: 0, requests });
    reset(state);
    for (const feature of this.#catalog.features) feature.restored?.(state);
  }

  protected abstract refuse(reason: RequestRefusal, clientId: string): Result;

  /** Moves the state to the entry's position, and returns the entry's revision. */
  protected advance(meta: EntryMeta): Revision {
    const state = this.#state;
    const revision = revisionOf(state.generation, meta.index);
    assert(revision === state.revision + 1, "entries are applied one after the other");
    assert(meta.timeMs >= state.timeMs, "log time never goes back (law 7)");
    state.revision = revision;
    state.timeMs = meta.timeMs;
    state.requests.pass(meta.timeMs, revision);
    return revision;
  }

  protected answer(
    scope: Scope,
    request: MachineRequest<Command>,
    isPassing?: (result: Result) => boolean,
  ): OnceAnswer<Result> {
    return this.#catalog.answer(this.#state, scope, request, this.#refuse, isPassing);
  }
}
