/**
 * The ready store's part in a key's state: reads, snapshots and the index of alarms.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import type { IndexedAlarm } from "../node/state/entries.ts";
import type { AlarmListener, StateStore, StoreView } from "../node/state/state-store.ts";
import type { SnapshotPage } from "../replication/range-mover.ts";
import { Rejection } from "../request/context.ts";
import { AlarmIndex } from "./alarm-index.ts";
import type { Database } from "./database.ts";
import type { GroupCommit } from "./group-commit.ts";
import { boundsOf, fromStored, valueName } from "./layout.ts";
import { readPage } from "./mover.ts";
import type { Snapshot } from "./opening.ts";
import { RecentRows } from "./recent-rows.ts";

export class LevelState implements StateStore {
  onAlarm: AlarmListener = () => {};
  readonly commit: StateStore["commit"];
  readonly #database: Database;
  readonly #index: AlarmIndex;
  readonly #recent: RecentRows;

  constructor(database: Database, commits: GroupCommit, commit: StateStore["commit"]) {
    this.commit = commit;
    this.#database = database;
    this.#recent = new RecentRows(database);
    commits.onWritten = (batch) => this.#recent.onWritten(batch);
    this.#index = new AlarmIndex(database, commits);
    this.#index.onAlarm = (...change) => this.onAlarm(...change);
  }

  async view(namespace: string): Promise<StoreView> {
    // A write that has failed may still turn up when the database reopens.
    await this.#database.recover();
    return new LevelView(this.#database, namespace, { recent: this.#recent });
  }

  async snapshot(namespace: string, span: Span): Promise<StoreView> {
    const database = this.#database;
    const bounds = boundsOf({ namespace, span });
    const take = async (db: { snapshot(): Snapshot }): Promise<Frozen> => {
      const snapshot = db.snapshot();
      const { openCount } = database;
      const level = database.damage.levelOf(bounds);
      // What a read may trust depends on the damage, which must be that of the snapshot's time.
      const isValid = (): boolean =>
        database.openCount === openCount && database.damage.levelOf(bounds) === level;
      await database.whenLogged(bounds);
      return { snapshot, isValid };
    };
    return new LevelView(database, namespace, { frozen: await database.read(take) });
  }

  alarms(namespace: string, from: string, limit: number): Promise<readonly IndexedAlarm[]> {
    return this.#index.from(namespace, from, limit);
  }
}

interface Frozen {
  readonly snapshot: Snapshot;
  isValid(): boolean;
}

/** A view reads either a snapshot or the present. */
type Source = Partial<{ readonly frozen: Frozen; readonly recent: RecentRows }>;

class LevelView implements StoreView {
  readonly #database: Database;
  readonly #namespace: string;
  readonly #source: Source;

  constructor(database: Database, namespace: string, source: Source) {
    this.#database = database;
    this.#namespace = namespace;
    this.#source = source;
  }

  async get(keys: readonly Bytes[]): Promise<(Buffer | undefined)[]> {
    const names = keys.map((key) => valueName(this.#namespace, key));
    const known = this.#source.recent?.get(names);
    if (known !== undefined) return known.map((stored) => stored && fromStored(stored));
    const rows = await this.#read((snapshot) => this.#database.getMany(names, snapshot));
    return names.map((name) => {
      const stored = rows.get(name);
      if (stored instanceof Error) throw stored;
      return stored && fromStored(stored);
    });
  }

  page(span: Span, maxBytes: number, limit: number): Promise<SnapshotPage> {
    const range = { namespace: this.#namespace, span };
    return this.#read((snapshot) => readPage(this.#database, range, maxBytes, limit, snapshot));
  }

  close(): void {
    this.#source.frozen?.snapshot.close().catch(() => {});
  }

  #read<T>(read: (snapshot: Snapshot | undefined) => Promise<T>): Promise<T> {
    const { frozen } = this.#source;
    if (frozen === undefined) return read(undefined);
    if (!frozen.isValid()) return Promise.reject(lostSnapshot());
    return read(frozen.snapshot).catch((error: unknown) => {
      throw frozen.isValid() ? error : lostSnapshot();
    });
  }
}

function lostSnapshot(): Rejection {
  return new Rejection("UNCERTAIN", "the owner's store was mended during the read; repeat it");
}
