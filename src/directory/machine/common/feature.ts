/**
 * Feature declarations. A feature module lists its commands, its results and its stored tables, and
 * the catalog derives a machine's dispatch, codecs and snapshot layout from all its features.
 *
 * Commands are stored in the log and results in snapshots. A tag is therefore never reused, and the
 * fields of a released form never change: a new field needs a `later` form with its own tag.
 */

import { assert, defined } from "../../../common/base/assert.ts";
import type { Revision } from "../../../common/base/brands.ts";
import { FIRST_VERSION } from "../../../common/base/cluster-version.ts";
import {
  bool,
  brandedUint,
  type Codec,
  encode,
  type Form,
  formOf,
  type Kinded,
  type LaterForm,
  nothing,
  oneForm,
  struct,
  uint,
  unionOf,
} from "../../../common/base/codec.ts";
import { answerOnce, type OnceAnswer, type OnceRequest } from "./requests/answer-once.ts";
import type { RequestMemory } from "./requests/request-memory.ts";
import { type RequestId, requestIdCodec } from "./requests/request-ids.ts";
import type { Table, TableState } from "./snapshot/table.ts";
import { type Stamp, STAMP_FIELDS } from "./stamp.ts";

export interface CommandDeclaration<State, Scope, Command, Result> extends Form<Command> {
  readonly later?: readonly LaterForm<Command>[];
  /**
   * Drops the fields that a server fills in from the cluster's state. They can differ between two
   * attempts of one request, and the second must still be recognised as a repeat.
   */
  asRequested?(command: Command): Command;
  /** Must be deterministic, and must change nothing when it refuses. */
  apply(state: State, scope: Scope, command: Command): Result;
}

export interface ResultDeclaration<Result> extends Form<Result> {
  /** The approximate size of its variable parts, which counts toward the request memory's limit. */
  bytes?(result: Result): number;
}

export interface FeatureTypes {
  readonly command: Kinded;
  /** The results that this feature declares; its commands may return those of others too. */
  readonly result: Kinded;
}

export interface Feature<State, Scope, Result, Own extends FeatureTypes> {
  readonly commands: {
    readonly [C in Own["command"] as C["kind"]]: CommandDeclaration<State, Scope, C, Result>;
  };
  readonly results?: { readonly [R in Own["result"] as R["kind"]]: ResultDeclaration<R> };
  readonly tables?: readonly Table<State>[];
  /**
   * Resets what must not outlive a restore (law 31). Sessions and owners are gone by then, and log
   * time begins at 0 again. The state is reloaded afterwards, so only what is stored matters.
   */
  restored?(state: State): void;
}

/** A feature after its declarations were checked against its own types. */
export interface AnyFeature<State> {
  readonly commands: Readonly<Record<string, unknown>>;
  readonly results?: Readonly<Record<string, unknown>>;
  readonly tables?: readonly Table<State>[];
  restored?(state: State): void;
}

export interface MachineRequest<Command> extends Stamp {
  /** Set for mutations that must not run twice (law 5). The others are safe to repeat. */
  readonly requestId: RequestId | undefined;
  readonly command: Command;
  /** With a stamp, from cluster version 4: the root's version, which the shard then takes on. */
  readonly version?: number | undefined;
}

export interface Done {
  readonly kind: "done";
}

const RESULT_BYTES = 16;

/** Everything that follows from the features of one machine. */
export class Catalog<
  State extends TableState,
  Scope,
  Command extends Kinded,
  Result extends Kinded,
> {
  readonly commandCodec: Codec<Command>;
  readonly requestCodec: Codec<MachineRequest<Command>>;
  readonly answerCodec: Codec<OnceAnswer<Result>>;
  /** In the order in which they appear in a snapshot. */
  readonly tables: readonly Table<State>[];
  readonly features: readonly AnyFeature<State>[];
  readonly #commands: ReadonlyMap<string, CommandDeclaration<State, Scope, Command, Result>>;
  readonly #results: ReadonlyMap<string, ResultDeclaration<Result>>;

  constructor(
    features: readonly AnyFeature<State>[],
    requestsTable: (resultCodec: Codec<Result>) => Table<State>,
  ) {
    this.features = features;
    this.#commands = byKind(features.map(({ commands }) => commands));
    this.#results = byKind(features.map(({ results }) => results ?? {}));
    const result = unionOf<Result>(this.#results);
    this.commandCodec = unionOf<Command>(this.#commands);
    this.requestCodec = requestCodecOf(this.commandCodec);
    this.answerCodec = struct({ replayed: bool, revision: brandedUint<Revision>(), result });
    const tables = [...features.flatMap((one) => one.tables ?? []), requestsTable(result)];
    this.tables = tables.toSorted((a, b) => a.position - b.position);
    const tags = tables.flatMap((one) => one.tags);
    assert(new Set(tags).size === tags.length, "a snapshot record's tag has one meaning");
    const positions = new Set(tables.map((one) => one.position));
    assert(positions.size === tables.length, "each table has its own position");
  }

  apply(state: State, scope: Scope, command: Command): Result {
    return this.#declarationOf(command).apply(state, scope, command);
  }

  /** Runs a request at the state's revision, unless its id has an answer already (law 5). */
  answer(
    state: State & { readonly revision: Revision; readonly requests: RequestMemory<Result> },
    scope: Scope,
    { requestId, command }: MachineRequest<Command>,
    refuse: OnceRequest<Result>["refuse"],
    isPassing?: OnceRequest<Result>["isPassing"],
  ): OnceAnswer<Result> {
    return answerOnce(state.requests, {
      requestId,
      revision: state.revision,
      effect: () => encode(this.commandCodec, this.asRequested(command)),
      run: () => this.apply(state, scope, command),
      isPassing,
      refuse,
    });
  }

  /** The part of a command that identifies its request. */
  asRequested(command: Command): Command {
    return this.#declarationOf(command).asRequested?.(command) ?? command;
  }

  /** The lowest cluster version at which this command may be proposed (law 37). */
  versionOf(command: Command): number {
    return formOf(this.#declarationOf(command), command).version ?? FIRST_VERSION;
  }

  /** The approximate encoded size of a result. */
  readonly resultBytes = (result: Result): number =>
    RESULT_BYTES + (this.#results.get(result.kind)?.bytes?.(result) ?? 0);

  #declarationOf({ kind }: Command): CommandDeclaration<State, Scope, Command, Result> {
    return defined(this.#commands.get(kind), "a command is declared");
  }
}

/** The compiler cannot tie a declaration to the kind that it is looked up by, hence the cast. */
function byKind<T>(groups: readonly Readonly<Record<string, unknown>>[]): ReadonlyMap<string, T> {
  const entries = groups.flatMap((group) => Object.entries(group));
  const declarations = new Map(entries);
  assert(declarations.size === entries.length, "a kind is declared once");
  return declarations as ReadonlyMap<string, T>;
}

/** The stamped forms need cluster version 3, and the two that state a version need 4. */
function requestCodecOf<Command>(command: Codec<Command>): Codec<MachineRequest<Command>> {
  type Plain = Omit<MachineRequest<Command>, keyof Stamp | "version">;
  const ids: Codec<RequestId | undefined>[] = [nothing, requestIdCodec];
  return oneForm<MachineRequest<Command>>(
    ({ requestId, version, wallMs }) => {
      const stamped = version === undefined ? 2 : 4;
      return (requestId === undefined ? 0 : 1) + (wallMs === undefined ? 0 : stamped);
    },
    [
      ...ids.map((requestId) => struct<Plain>({ requestId, command })),
      ...ids.map((requestId) =>
        struct<Omit<MachineRequest<Command>, "version">>({ requestId, command, ...STAMP_FIELDS }),
      ),
      ...ids.map((requestId) =>
        struct<MachineRequest<Command>>({ requestId, command, ...STAMP_FIELDS, version: uint }),
      ),
    ],
  );
}
