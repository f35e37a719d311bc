// A MemoryStore with a receipt table in which nothing expires, for tests in virtual time.
import { compareBytes } from "../../../src/common/base/bytes.ts";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import {
  type Change,
  ChangeLog,
  type DataRange,
  type LogEdit,
  type Receipt,
  type ReceiptTable,
} from "../../../src/index.ts";
import { isVoid, type ReceiptName } from "../../../src/library/replication/range-mover.ts";
import { MemoryStore } from "../../../src/testing/replication/memory-store.ts";

const compare = (a: ReceiptName, b: ReceiptName) =>
  compareBytes(a.key, b.key) || compareStrings(a.id, b.id);

export class TabledStore extends MemoryStore {
  /** It gets the same edits as the store's own log, and so shows what that one forgets. */
  readonly #log: ChangeLog;
  readonly #rows = new Map<string, Receipt & { namespace: string }>();

  /** Pages are short, so that a table takes many. */
  readonly receiptTable: ReceiptTable = {
    get: async (_, { id }) => this.#rows.get(id),
    page: async (range, after) =>
      this.#within(range)
        .filter((one) => after === undefined || compare(one, after) > 0)
        .toSorted(compare)
        .slice(0, 25)
        .map((one) => this.#log.receipt(one.id) ?? one),
    reachMs: () => Infinity,
  };

  constructor({ logBytes }: { logBytes?: number | undefined }) {
    super({ logBytes });
    this.#log = new ChangeLog({ maxBytes: logBytes });
  }

  override write(change: Change) {
    super.write(change);
    this.#commit(this.#log.append([change]));
  }

  override apply(given: readonly Change[]) {
    const logged = new Set<string>();
    const changes = given.map((change) => {
      const { ageMs, id = "" } = change.receipt ?? {};
      if (ageMs === undefined || this.#log.receipt(id)) logged.add(id);
      if (logged.has(id)) return change;
      this.#put(change);
      return { ...change, receipt: undefined };
    });
    this.#commit(this.#log.appendReceipts(changes));
    return super.apply(changes);
  }

  override drop(range: DataRange) {
    this.#commit(this.#log.drop(range));
    for (const { id } of this.#within(range)) this.#rows.delete(id);
    return super.drop(range);
  }

  #within({ namespace, span }: DataRange) {
    return [...this.#rows.values()].filter(
      (one) => one.namespace === namespace && spanContains(span, one.key),
    );
  }

  #commit(edit: LogEdit) {
    for (const position of edit.remove) this.#put(this.#log.at(position) as Change);
    edit.commit();
  }

  #put({ namespace, receipt }: Change) {
    if (receipt === undefined) return;
    if (isVoid(receipt)) this.#rows.delete(receipt.id);
    else this.#rows.set(receipt.id, { ...receipt, namespace, ageMs: 0 });
  }
}
