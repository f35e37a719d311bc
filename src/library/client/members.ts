/**
 * The addresses of a cluster's servers, as a client knows them: the user's endpoints first, then
 * those that the cluster states. An address that the cluster has stated and then left is vacated.
 * It gets no calls, even if it is an endpoint, because a new cluster there may have the same id.
 */

import { generationOf, type Revision, type ServerId } from "../../common/base/brands.ts";
import type { ClusterStatus } from "../../common/wire/api.ts";

/** The most vacated addresses that are remembered beside the endpoints. */
const VACATED_MAX = 64;

export class Members {
  readonly endpoints: readonly string[];
  /** Where calls may go. Never empty. */
  addresses: readonly string[];
  /** The `serversDigest` of the last current list. */
  digest: number | undefined;
  /** Where a server answered from; better than what it says of itself, which we may not reach. */
  readonly answeredFrom: Map<ServerId, string> = new Map();
  stated: ReadonlyMap<ServerId, string> = new Map();
  readonly #vacated = new Set<string>();
  readonly #stores = new Map<ServerId, string>();
  #revision = 0 as Revision;
  #highestId = 0;

  constructor(endpoints: readonly string[]) {
    this.addresses = this.endpoints = [...new Set(endpoints)];
  }

  /** Where to look when no server answers. The cluster may be back at a vacated endpoint. */
  get searched(): readonly string[] {
    return [...new Set([...this.addresses, ...this.endpoints, ...this.stated.values()])];
  }

  /**
   * Whether a status is of this cluster, provided that its cluster id is. Within a generation, a
   * server keeps its store, and a server that is added has a higher id than any before it.
   */
  recognizes(address: string, { header, storeUuid }: ClusterStatus): boolean {
    if (header.generation > generationOf(this.#revision)) return true;
    const known = this.#stores.get(header.serverId);
    if (known !== undefined) return known === storeUuid;
    if (!this.#vacated.has(address)) return true;
    return header.serverId > this.#highestId && header.revision > this.#revision;
  }

  /** Goes back to the endpoints, where another cluster may answer. */
  forget(): void {
    this.digest = undefined;
    this.stated = new Map();
    for (const known of [this.answeredFrom, this.#vacated, this.#stores]) known.clear();
    this.#revision = 0 as Revision;
    this.#highestId = 0;
    this.#list();
  }

  noteAnswer(server: ServerId, address: string): void {
    if (this.answeredFrom.get(server) === address) return;
    this.answeredFrom.set(server, address);
    this.#list();
  }

  /** A current list replaces the known one, and returns true. One that may be old only adds. */
  noteList(status: ClusterStatus, from: string | undefined, isCurrent: boolean): boolean {
    const { revision, serversDigest } = status.header;
    const listed = status.servers
      .filter(({ grpcAddress }) => grpcAddress !== "")
      .map(({ grpcAddress, serverId }) => [serverId, grpcAddress] as const);
    const replaces = isCurrent && revision >= this.#revision;
    if (replaces) {
      this.#replace(new Map(listed), status, from);
      [this.#revision, this.digest] = [revision, serversDigest];
    } else if (revision > this.#revision) {
      this.stated = new Map([...this.stated, ...listed]);
      for (const [, address] of listed) this.#vacated.delete(address);
    } else {
      const usable = listed.filter(([, address]) => !this.#vacated.has(address));
      this.stated = new Map([...usable, ...this.stated]);
    }
    this.#list();
    return replaces;
  }

  #replace(
    next: ReadonlyMap<ServerId, string>,
    { header, storeUuid }: ClusterStatus,
    from: string | undefined,
  ): void {
    if (header.generation > generationOf(this.#revision)) this.#stores.clear();
    this.#stores.set(header.serverId, storeUuid);
    for (const [server, address] of this.stated) {
      if (next.get(server) === address) continue;
      this.#vacated.add(address);
      if (this.answeredFrom.get(server) !== from) this.answeredFrom.delete(server);
      if (!next.has(server)) this.#stores.delete(server);
    }
    for (const address of next.values()) this.#vacated.delete(address);
    // A member may state a new name and still listen under the old one.
    if (from !== undefined && next.has(header.serverId)) this.#vacated.delete(from);
    const learnt = [...this.#vacated].filter((address) => !this.endpoints.includes(address));
    for (const address of learnt.slice(0, -VACATED_MAX)) this.#vacated.delete(address);
    this.#highestId = Math.max(this.#highestId, ...next.keys());
    this.stated = next;
  }

  /** A server that an endpoint leads to is not listed again under the address that it states. */
  #list(): void {
    const given = this.endpoints.filter((address) => !this.#vacated.has(address));
    const others = [...this.stated]
      .filter(([server]) => !given.includes(this.answeredFrom.get(server) ?? ""))
      .map(([, address]) => address);
    const all = [...new Set([...given, ...others])];
    this.addresses = all.length > 0 ? all : this.endpoints;
  }
}
