/**
 * What a node may put into a store that is not its own (law 46). Another node's store gets nothing.
 * An unaccepted store gets no sole copy, because that would vanish when the right volume is
 * mounted. The planner avoids both, and these checks cover operators' grants and moves, and races.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import { PHRASES } from "../../../common/base/text/faults.ts";
import type { CheckInAnswer, KeyspaceRecord, RangeRecord } from "../../../common/wire/api.ts";
import { isWhole } from "../holdings/holding.ts";
import type { MoverContext } from "../ports.ts";
import { namespaceOf } from "../range-mover.ts";
import type { StoreIdentity } from "./identity.ts";

interface Parts extends Pick<MoverContext, "holdings" | "owner" | "warn"> {
  readonly identity: StoreIdentity;
  readonly keyspaces: {
    get(name: string): KeyspaceRecord | undefined;
    refresh(): void;
    whenFresh(): Promise<void>;
  };
  readonly checkIn: (group: GroupId) => Promise<CheckInAnswer>;
  readonly onAccepted: () => void;
}

export class StoreAcceptance {
  readonly #with: Parts;
  #identity: StoreIdentity;

  constructor(parts: Parts) {
    this.#with = parts;
    this.#identity = parts.identity;
  }

  get isOwn(): boolean {
    return this.#identity.kind === "own";
  }

  /** Another node's store is reported too, so that the shard notices when the right one is back. */
  get unacceptedStoreId(): string | undefined {
    if (this.#identity.kind === "foreign") return "foreign";
    return this.#identity.kind === "unaccepted" ? this.#identity.storeId : undefined;
  }

  /** Set if the store is another node's. The shard treats it as an error of the store. */
  get foreignError(): string | undefined {
    const identity = this.#identity;
    return identity.kind === "foreign" ? `${PHRASES.foreignStore} ${identity.ownerId}` : undefined;
  }

  /** The cause and the remedy; undefined: the store is the node's own. */
  get warning(): string | undefined {
    if (this.isOwn) return undefined;
    if (this.foreignError !== undefined) {
      return (
        `the node's store is not its own (${this.foreignError}), so the node leaves it alone and ` +
        "serves no local data; stop the node, and give it its own store or an empty one"
      );
    }
    return (
      "the node's store is empty, an older image, or not the one that it last used, so it " +
      "serves no range whose data is missing there, and takes no sole copy; if the store's " +
      "volume is not mounted, mount it and restart the node; if the old store is gone for " +
      `good, run \`${this.#command}\``
    );
  }

  /** Never rejects. If the record cannot be written, the next check-in tries again. */
  async accept(): Promise<void> {
    if (this.#identity.kind !== "unaccepted") return;
    const onRecorded = (): void => {
      this.#identity = { kind: "own" };
      this.#with.onAccepted();
    };
    await this.#identity.accept().then(onRecorded, this.#with.warn);
  }

  /** Why the node must give up each of these grants, by range id. */
  async objectToGrants(
    group: GroupId,
    records: readonly RangeRecord[],
  ): Promise<ReadonlyMap<string, string>> {
    await this.#readKeyspaces();
    const risky = records.filter((record) => this.#needsOwnStore(record));
    if (risky.length > 0) await this.#checkIn(group);
    const { warning } = this;
    const ids = warning === undefined ? [] : risky.map(({ descriptor }) => descriptor.rangeId);
    return new Map(ids.map((id) => [id, `range ${id} is given up: ${warning}`]));
  }

  /** Rejects if the node must not receive a copy of the range. */
  async checkCopy({ descriptor }: RangeRecord, isMember: boolean): Promise<void> {
    if (this.foreignError !== undefined)
      throw new Error(`its store is unusable: ${this.foreignError}`);
    const { keyspace } = descriptor;
    if (!isMember) await this.#readKeyspaces();
    if (isMember || (this.#with.keyspaces.get(keyspace)?.replicas ?? 1) > 1) {
      if (this.#identity.kind === "unaccepted") await this.#identity.noteRefill(keyspace);
      return;
    }
    await this.#checkIn(descriptor.group);
    if (this.isOwn) return;
    const remedy = `mount its volume, or accept the store with \`${this.#command}\``;
    throw new Error(`its store was replaced, and takes no sole copy; ${remedy}`);
  }

  get #command(): string {
    return commandLine("node re-onboard", [this.#with.owner.nodeId]);
  }

  /** Resolves when an acceptance that the shard has is recorded here too. */
  async #checkIn(group: GroupId): Promise<void> {
    const answer = await this.#with.checkIn(group);
    if (answer.isStoreAccepted === true) await this.accept();
  }

  #readKeyspaces(): Promise<void> {
    this.#with.keyspaces.refresh();
    return this.#with.keyspaces.whenFresh();
  }

  /** A new range has one copy at first, and only `minInSync` keeps writes from it meanwhile. */
  #needsOwnStore({ descriptor: { keyspace, span }, epochFloor }: RangeRecord): boolean {
    const { dataKind, minInSync = 1 } = this.#with.keyspaces.get(keyspace) ?? {};
    if (dataKind !== "local") return false;
    if (this.foreignError !== undefined) return true;
    const namespace = namespaceOf({ keyspace, epochFloor });
    return minInSync < 2 && !isWhole(span, this.#with.holdings.within({ namespace, span }));
  }
}
