/**
 * Stored tables. A snapshot is a machine's tables, one after the other, and a table is a run of
 * tagged records. A table without records takes no bytes, so adding one does not change the
 * snapshots of a cluster that has not used it.
 */

import { assert, defined } from "../../../../common/base/assert.ts";
import { FIRST_VERSION } from "../../../../common/base/cluster-version.ts";
import {
  type ByteReader,
  type ByteWriter,
  type Codec,
  decode,
  type Form,
  type Kinded,
  unionOf,
} from "../../../../common/base/codec.ts";
import type { FrozenMap, OrderedMap } from "../../../../common/base/collections/ordered-map.ts";

export interface TableState {
  /** The cluster version as far as this group knows it. Records of later ones are not allowed. */
  readonly version: number;
}

/** Closes a copy-on-write view when the snapshot is closed. Returns the view. */
export type KeepView = <View extends { close(): void }>(view: View) => View;

/** Both methods return what is wrong with the snapshot, or undefined. */
export interface Loader<Stored> {
  take(record: Stored): string | undefined;
  /** Called after the table's last record, also if it had none. Later tables are not loaded yet. */
  end?(): string | undefined;
}

export interface RecordDeclaration<Stored, Kind> extends Form<Stored> {
  /** The kinds that it may follow; "start" is the table's start. Default: the start and itself. */
  readonly after?: readonly (Kind | "start")[];
}

export interface TableDeclaration<State, Stored extends Kinded> {
  /** Tables are stored in ascending order. A new table uses its lowest tag. */
  readonly position: number;
  readonly records: { readonly [R in Stored as R["kind"]]: RecordDeclaration<R, Stored["kind"]> };
  /** The kinds that it may end with, "start" if it may be empty. Default: any. */
  readonly last?: readonly (Stored["kind"] | "start")[];
  /** Fixes the records as they are now. They are iterated later, while entries are applied. */
  cut(state: State, keep: KeepView): Iterable<Stored>;
  /** Loads the records into a new state, and rejects those that no state could have written. */
  load(state: State): Loader<Stored>;
}

/** A table with its record type erased. */
export interface Table<State> {
  readonly position: number;
  readonly tags: readonly number[];
  /** The function writes the next record, or returns false after the last. */
  cut(state: State, keep: KeepView): (writer: ByteWriter) => boolean;
  load(state: State): Required<Loader<ByteReader>>;
}

export function table<State extends TableState, Stored extends Kinded>(
  declaration: TableDeclaration<State, Stored>,
): Table<State> {
  type Declared = RecordDeclaration<Stored, string>;
  const records = new Map(Object.entries(declaration.records) as [string, Declared][]);
  const codec = unionOf<Stored>(records);
  const versionOf = ({ kind }: Stored): number => records.get(kind)?.version ?? FIRST_VERSION;
  return {
    position: declaration.position,
    tags: [...records.values()].map(({ tag }) => tag),
    cut(state, keep) {
      const { version } = state;
      const iterator = declaration.cut(state, keep)[Symbol.iterator]();
      return (writer) => {
        const next = iterator.next();
        if (next.done === true) return false;
        assert(versionOf(next.value) <= version, "no record is of a later cluster version");
        codec.write(writer, next.value);
        return true;
      };
    },
    load(state) {
      const loader = declaration.load(state);
      let last: Stored["kind"] = "start";
      return {
        take(reader) {
          const record = decode(codec, reader);
          if (!record.ok) return record.error;
          const { kind } = record.value;
          const declared = records.get(kind);
          const isInOrder = declared?.after?.includes(last) ?? (last === "start" || last === kind);
          if (!isInOrder) return "a record is out of order";
          last = kind;
          const wrong = loader.take(record.value);
          const isTooNew = (declared?.version ?? FIRST_VERSION) > state.version;
          return wrong ?? (isTooNew ? "a record is of a later cluster version" : undefined);
        },
        end: () =>
          declaration.last?.includes(last) === false ? "records are missing" : loader.end?.(),
      };
    },
  };
}

export interface MapDeclaration<State, Key, Value> {
  readonly tag: number;
  readonly version?: number;
  /** Default: the tag. */
  readonly position?: number;
  /** Its values must be immutable. */
  map(state: State): OrderedMap<Key, Value>;
  /** How the key is stored, or how it follows from the value. */
  readonly key: Codec<Key> | ((value: Value) => Key);
  readonly value: Codec<Value>;
  /** Another form, for the values that have something which `value` cannot store. */
  readonly later?: {
    readonly tag: number;
    readonly version: number;
    readonly value: Codec<Value>;
    when(value: Value): boolean;
  };
  /** Checks a loaded entry and updates what is derived from it. Returns what is wrong. */
  loaded?(state: State, key: Key, value: Value): string | undefined;
}

/** A table with one record for each entry of an ordered map. */
export function mapTable<State extends TableState, Key extends string | number, Value>(
  declaration: MapDeclaration<State, Key, Value>,
): Table<State> {
  const { later, tag, version = FIRST_VERSION, position = tag, key: keyForm } = declaration;
  type Entry = { readonly key: Key; readonly value: Value };
  type Stored = ({ kind: "entry" } & Entry) | ({ kind: "later" } & Entry);
  const fieldsOf = (codec: Codec<Value>): Codec<Entry> => ({
    write(writer, { key, value }) {
      if (typeof keyForm !== "function") keyForm.write(writer, key);
      codec.write(writer, value);
    },
    read(reader) {
      if (typeof keyForm !== "function") {
        return { key: keyForm.read(reader), value: codec.read(reader) };
      }
      const value = codec.read(reader);
      return { key: keyForm(value), value };
    },
  });
  function* entriesOf(view: FrozenMap<Key, Value>): Generator<Stored> {
    for (const [key, value] of view.entries())
      yield { kind: later?.when(value) === true ? "later" : "entry", key, value };
  }
  const after = ["start", "entry", "later"] as const;
  const records = {
    entry: { tag, version, after, fields: fieldsOf(declaration.value) },
    ...(later && {
      later: { tag: later.tag, version: later.version, after, fields: fieldsOf(later.value) },
    }),
  };
  return table<State, Stored>({
    position,
    records: records as TableDeclaration<State, Stored>["records"],
    cut: (state, keep) => entriesOf(keep(declaration.map(state).freeze())),
    load: (state) => ({
      take({ key, value }) {
        const map = declaration.map(state);
        if (!isAboveAll(map, key)) return "keys are not in order";
        map.set(key, value);
        return declaration.loaded?.(state, key, value);
      },
    }),
  });
}

/** State that belongs to one feature: the function returns each machine state's own instance. */
export function perState<T extends object>(create: () => T): (state: TableState) => T {
  const instances = new WeakMap<TableState, T>();
  return (state) => {
    let instance = instances.get(state);
    if (instance === undefined) instances.set(state, (instance = create()));
    return instance;
  };
}

export function isAboveAll<Key extends string | number>(
  map: { last(): readonly [Key, unknown] | undefined },
  key: Key,
): boolean {
  const last = map.last();
  return last === undefined || last[0] < key;
}

/** The entry that the record being loaded belongs to. The order of records guarantees one. */
export function lastOf<V>(map: { last(): readonly [unknown, V] | undefined }): V {
  return defined(map.last(), "a record comes after the one that it belongs to")[1];
}
