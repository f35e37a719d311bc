/**
 * The disk of a Heartbeat node that copies its own data: rows, and a fence for each span. Every
 * method is one durable step, and makes the checks of rules 3, 9 and 10 of heartbeat.proto.
 */

import type { Epoch } from "../../../src/common/base/brands.ts";
import {
  type Bytes,
  bytesToHex,
  compareBytes,
  EMPTY_BYTES,
} from "../../../src/common/base/bytes.ts";
import {
  compareEndKeys,
  type Span,
  spanContains,
  spansOverlap,
} from "../../../src/common/base/span.ts";
import type { StoredData } from "../../../src/common/wire/generated/messages.ts";

/** A span of one keyspace. Keyspaces of one name differ in their floors. */
export interface Place {
  readonly keyspace: string;
  readonly epochFloor: Epoch;
  readonly span: Span;
}

/** An empty value stands for a deletion. It is sent to a receiver, and never stored. */
export interface Row {
  readonly key: Bytes;
  readonly value: string;
}

interface Mark extends Span {
  fence: number;
  epoch: Epoch;
  holds: "owned" | "copy" | "part" | "nothing";
  /** The number of the last batch of rows that has arrived under this fence. */
  batch: number;
}

interface Table {
  readonly keyspace: string;
  readonly epochFloor: Epoch;
  readonly rows: Map<string, Row>;
  /** They tile the keyspace. */
  marks: Mark[];
}

export class CopyingStore {
  lineage: string | undefined;
  clusterId = "";
  readonly partnerIds = new Set<string>();
  readonly dataUuid: string;
  readonly #tables = new Map<string, Table>();

  constructor(dataUuid: string) {
    this.dataUuid = dataUuid;
  }

  get rowCount(): number {
    return [...this.#tables.values()].reduce((sum, { rows }) => sum + rows.size, 0);
  }

  get spans(): StoredData["spans"] {
    return [...this.#tables.values()].flatMap(({ epochFloor, keyspace, marks }) =>
      marks
        .filter(({ holds }) => holds !== "nothing")
        .map(({ endKey, epoch, holds, startKey }) => {
          return {
            keyspace,
            epochFloor,
            span: { startKey, endKey },
            epoch,
            isCopy: holds !== "owned",
          };
        }),
    );
  }

  rows(place: Place): Row[] {
    return [...this.#table(place).rows.values()].filter(({ key }) => spanContains(place.span, key));
  }

  take(place: Place, epoch: Epoch, mustHoldEpoch: Epoch): boolean {
    const marks = this.#marks(place);
    const heldEpoch = (mark: Mark): number =>
      mark.holds === "owned" || mark.holds === "copy" ? mark.epoch : 0;
    if (marks.some((mark) => mark.fence > epoch || heldEpoch(mark) < mustHoldEpoch)) return false;
    const taken = { fence: epoch, epoch, holds: "owned", batch: 0 };
    for (const mark of marks) Object.assign(mark, taken);
    return true;
  }

  /** Writes the value if there is one. Returns false if the key is fenced against this epoch. */
  access(place: Place, epoch: Epoch, key: Bytes, value?: string): Row | undefined | false {
    const { marks, rows } = this.#table(place);
    if (marks.some((mark) => spanContains(mark, key) && mark.fence > epoch)) return false;
    if (value !== undefined) this.#put(place, { key, value });
    return rows.get(bytesToHex(key));
  }

  open(place: Place, stamp: number, epoch: Epoch): boolean {
    const marks = this.#marks(place);
    if (marks.some(({ fence }) => fence >= stamp)) return false;
    for (const mark of marks) Object.assign(mark, { fence: stamp, epoch, holds: "part", batch: 0 });
    this.#erase(place);
    return true;
  }

  /** A numbered batch that comes again is skipped, because it would undo the later ones. */
  receive(place: Place, stamp: number, rows: readonly Row[], batch?: number): boolean {
    const marks = this.#marks(place);
    if (!this.#isOpen(place, stamp)) return false;
    if (batch !== undefined && marks.some((mark) => mark.batch >= batch)) return true;
    for (const mark of marks) mark.batch = batch ?? mark.batch;
    for (const row of rows) this.#put(place, row);
    return true;
  }

  complete(place: Place, stamp: number): boolean {
    if (!this.#isOpen(place, stamp)) return false;
    for (const mark of this.#marks(place)) mark.holds = "copy";
    return true;
  }

  drop(place: Place, stamp: number): void {
    for (const mark of this.#marks(place).filter(({ fence }) => fence <= stamp)) {
      Object.assign(mark, { fence: stamp, holds: "nothing" });
      this.#erase({ ...place, span: mark });
    }
  }

  #isOpen(place: Place, stamp: number): boolean {
    return this.#marks(place).every(({ fence, holds }) => fence === stamp && holds === "part");
  }

  #put(place: Place, row: Row): void {
    const { rows } = this.#table(place);
    if (row.value === "") rows.delete(bytesToHex(row.key));
    else rows.set(bytesToHex(row.key), row);
  }

  #erase(place: Place): void {
    for (const { key } of this.rows(place)) this.#table(place).rows.delete(bytesToHex(key));
  }

  /** The marks that make up the span. */
  #marks(place: Place): Mark[] {
    const table = this.#table(place);
    for (const key of [place.span.startKey, place.span.endKey]) {
      table.marks = table.marks.flatMap((mark) => {
        const isInside =
          key && compareBytes(mark.startKey, key) < 0 && compareEndKeys(key, mark.endKey) < 0;
        return isInside
          ? [
              { ...mark, endKey: key },
              { ...mark, startKey: key },
            ]
          : [mark];
      });
    }
    return table.marks.filter((mark) => spansOverlap(mark, place.span));
  }

  #table({ epochFloor, keyspace }: Place): Table {
    const name = `${keyspace}@${epochFloor}`;
    const blank: Mark = {
      startKey: EMPTY_BYTES,
      endKey: undefined,
      fence: 0,
      epoch: 0 as Epoch,
      holds: "nothing",
      batch: 0,
    };
    const table = this.#tables.get(name) ?? {
      keyspace,
      epochFloor,
      rows: new Map(),
      marks: [blank],
    };
    this.#tables.set(name, table);
    return table;
  }
}
