/**
 * The servers of the cluster as this one knows them: by the root, whose word comes through its log,
 * through peers, and from the last process. The configuration only says where to look for them.
 * Addresses are attributes: a server that has moved tells the root itself (cluster/duties.ts).
 */

import { generationOf, type ServerId } from "../../../common/base/brands.ts";
import { utf8ToBytes } from "../../../common/base/bytes.ts";
import { crc32c } from "../../../common/base/crc32c.ts";
import type { RootState } from "../../machine/root/state.ts";
import type { ServerEntry, ServerList, ServerRecord } from "../../machine/root/types.ts";
import type { ListDifference } from "../../../common/wire/rpcs/cluster/status.ts";
import type { ServerConfig } from "../config/schema.ts";

const ADDRESSES = ["grpcAddress", "peerAddress", "httpAddress"] as const;

/**
 * Of the removed servers only those with the largest ids are named: the list travels in every Hello
 * and must not grow with the age of the cluster. Who has a smaller id dials the others by itself,
 * and is told.
 */
const REMOVED_NAMED_MAX = 64;

export class ClusterServers {
  readonly self: ServerId;
  readonly #configured: readonly ServerRecord[];
  readonly #cluster: ServerConfig["cluster"];
  /** The members, until the root's list is known. */
  #presumed: readonly ServerId[];
  #list: ServerList | undefined;
  /** Every tick asks for them. */
  #others: readonly ServerId[] | undefined;
  #onChange: () => void = () => {};

  constructor({ cluster, server }: Pick<ServerConfig, "cluster" | "server">) {
    this.self = server.id as ServerId;
    this.#configured = cluster.servers.map(({ id, grpc, peer, http }) => ({
      serverId: id as ServerId,
      grpcAddress: grpc,
      peerAddress: peer,
      httpAddress: http,
    }));
    this.#cluster = cluster;
    this.#presumed = this.#configured.map(({ serverId }) => serverId);
  }

  /** Takes the members from the store, since the configured list may have grown since. */
  presume(members: readonly ServerId[]): void {
    this.#presumed = members;
    this.#others = undefined;
  }

  onChange(run: () => void): void {
    this.#onChange = run;
  }

  /**
   * What the root held at a revision, by its own state, by a peer's word, or by what was kept of an
   * earlier process. What is older than what is known says nothing.
   */
  learn({ revision, servers: all }: ServerList): void {
    const known = this.#list;
    if (known !== undefined && revision <= known.revision) return;
    const servers = withoutForgotten(all);
    const isSame =
      known?.servers.length === servers.length &&
      servers.every((entry, at) => isSameEntry(entry, known.servers[at]));
    // The revision stays that of the change: peers are told of newer lists, not of each entry.
    if (isSame) return;
    this.#list = { revision, servers };
    this.#others = undefined;
    this.#onChange();
  }

  /**
   * As learn, by somebody's word who may remember another cluster: one that had the same id and was
   * made anew since. It knows this server with another store, and the others, too: to believe it
   * would be to keep them out.
   */
  hear(list: ServerList, ownStoreUuid: string): void {
    const own = list.servers.find(({ serverId }) => serverId === this.self);
    const isOfOurs = own === undefined || own.storeUuid === "" || own.storeUuid === ownStoreUuid;
    if (isOfOurs) this.learn(list);
  }

  /** undefined: nothing of the root is known. */
  get list(): ServerList | undefined {
    return this.#list;
  }

  /** What the configuration lists, this server included. */
  get configured(): readonly ServerRecord[] {
    return this.#configured;
  }

  /** Where this server listens, by its configuration. */
  get ownConfigured(): ServerRecord | undefined {
    return this.#configured.find(({ serverId }) => serverId === this.self);
  }

  /** All that are part of the cluster, ascending by id. */
  get all(): readonly ServerRecord[] {
    const present = this.#entries.filter(({ isRemoved }) => !isRemoved);
    const others = this.#unrecorded.filter(({ serverId }) => this.isKnown(serverId));
    return [...present, ...others].toSorted((a, b) => a.serverId - b.serverId);
  }

  /** Whom to dial: a listed server may have joined while this one was away. */
  get sought(): readonly ServerRecord[] {
    return [...this.all, ...this.#unrecorded.filter(({ serverId }) => !this.isKnown(serverId))];
  }

  /** Whether a server is this one, or is or was a member. */
  isKnown(server: ServerId): boolean {
    if (server === this.self) return true;
    return this.#list ? this.entryOf(server) !== undefined : this.#presumed.includes(server);
  }

  /**
   * A server that joined need not list every member. Generated configurations, such as the Helm
   * chart's, state the cluster's id and go on listing exactly its founders.
   */
  get differences(): readonly ListDifference[] {
    if (this.#list === undefined) return [];
    const listed = this.#configured;
    const isRemoved = (server: ServerId): boolean => this.isRemoved(server);
    const found = compareLists({ self: this.self, listed, members: this.all, isRemoved });
    if (this.#cluster.join) return found.filter(({ kind }) => kind !== "unlisted");
    const founders = this.#entries.filter(({ isBorn }) => isBorn);
    const isFixed =
      this.#cluster.isIdGiven && listed.length > 1 && idsOf(founders) === idsOf(listed);
    return isFixed ? found.filter(({ kind }) => kind === "elsewhere") : found;
  }

  /** Those that were part of the cluster and are none any more. */
  get removed(): readonly ServerRecord[] {
    return this.#entries.filter(({ isRemoved }) => isRemoved);
  }

  get others(): readonly ServerId[] {
    return (this.#others ??= this.all
      .map(({ serverId }) => serverId)
      .filter((id) => id !== this.self));
  }

  /** What the root records of a server. */
  entryOf(server: ServerId): ServerEntry | undefined {
    return this.#entries.find(({ serverId }) => serverId === server);
  }

  /** Whether the root says that a server is no part of the cluster any more. */
  isRemoved(server: ServerId): boolean {
    const entry = this.entryOf(server);
    if (entry !== undefined) return entry.isRemoved;
    // Ids only rise: below the first that is named as removed, whoever is not named was removed.
    const { removed } = this;
    return removed.length === REMOVED_NAMED_MAX && server < (removed[0]?.serverId ?? 0);
  }

  /** This server's own entry in the root; undefined: none is known yet. */
  get own(): ServerEntry | undefined {
    return this.entryOf(this.self);
  }

  get #unrecorded(): readonly ServerRecord[] {
    return this.#configured.filter(
      ({ serverId }) => this.entryOf(serverId) === undefined && !this.isRemoved(serverId),
    );
  }

  get #entries(): readonly ServerEntry[] {
    return this.#list?.servers ?? [];
  }
}

/** A restored cluster has no mark, because its clients may go on, and its generation is higher. */
export function founderMarkOf({ cluster, revision, servers }: RootState): number | undefined {
  const founder = generationOf(revision) === 0 ? cluster?.servers[0] : undefined;
  const storeUuid = founder && servers.get(founder.serverId)?.storeUuid;
  return storeUuid ? crc32c(utf8ToBytes(storeUuid)) : undefined;
}

function idsOf(servers: readonly ServerRecord[]): string {
  return servers.map(({ serverId }) => serverId).join();
}

/** Ascending by id, as the root lists them. */
function withoutForgotten(servers: readonly ServerEntry[]): readonly ServerEntry[] {
  const removed = servers.filter(({ isRemoved }) => isRemoved);
  const forgotten = new Set(removed.slice(0, -REMOVED_NAMED_MAX));
  return forgotten.size === 0 ? servers : servers.filter((entry) => !forgotten.has(entry));
}

function isSameEntry(one: ServerEntry, other: ServerEntry | undefined): boolean {
  return (
    other !== undefined &&
    one.serverId === other.serverId &&
    one.grpcAddress === other.grpcAddress &&
    one.peerAddress === other.peerAddress &&
    one.httpAddress === other.httpAddress &&
    one.storeUuid === other.storeUuid &&
    one.isLeaving === other.isLeaving &&
    one.isRemoved === other.isRemoved
  );
}

// Compares the servers that a configuration lists with those that the root records.

interface ComparedLists {
  readonly self: ServerId;
  readonly listed: readonly ServerRecord[];
  readonly members: readonly ServerRecord[];
  readonly isRemoved: (serverId: ServerId) => boolean;
}

/** A server's own entry is left out, because the server reports that to the root itself. */
function compareLists({ isRemoved, listed, members, self }: ComparedLists): ListDifference[] {
  const found: ListDifference[] = [];
  for (const entry of listed) {
    const { grpcAddress: address, serverId } = entry;
    const member = members.find((one) => one.serverId === serverId);
    const field = ADDRESSES.find((one) => entry[one] !== member?.[one]);
    if (serverId === self || field === undefined) continue;
    if (member !== undefined) found.push({ serverId, kind: "elsewhere", address: member[field] });
    else found.push({ serverId, kind: isRemoved(serverId) ? "removed" : "notMember", address });
  }
  for (const { grpcAddress: address, serverId } of members) {
    if (listed.some((one) => one.serverId === serverId)) continue;
    found.push({ serverId, kind: "unlisted", address });
  }
  return found;
}
