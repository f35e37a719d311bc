/**
 * The root's records in a snapshot, in the order of the state below: its own fields, servers and
 * keyspaces by id, nodes by name, the floor of request ids, remembered answers by client and
 * sequence. Golden tests hold the form.
 */

import { defined } from "../../base/assert.ts";
import { type Revision, ROOT_GROUP } from "../../base/brands.ts";
import { brandedUint, type Codec, optional, struct, uint, union } from "../../base/codec.ts";
import { RecordCut } from "../common/record-cut.ts";
import type { StateBuilder } from "../common/record-restore.ts";
import {
  storedAnswerCodec,
  storedClientCodec,
  storedFloorCodec,
  type StoredMemory,
} from "../common/request-ids.ts";
import type { SnapshotForm, SnapshotPosition } from "../common/snapshot-form.ts";
import type { SnapshotCut } from "../group.ts";
import { type RootResult, rootResultCodec } from "./commands.ts";
import { emptyRoot, type RootState } from "./state.ts";
import {
  clusterRecordCodec,
  type KeyspaceRecord,
  keyspaceRecordCodec,
  type NodeRecord,
  nodeRecordCodec,
  type ServerEntry,
  serverEntryCodec,
} from "./types.ts";

/** The position tells these, and these are derived or have records of their own. */
type NotInFields =
  | ("generation" | "revision" | "timeMs")
  | ("keyspaces" | "keyspaceIds" | "keyspaceUpdates")
  | ("nodes" | "addressSequences" | "servers" | "requests");

type StoredFields = Readonly<Omit<RootState, NotInFields>>;

export type StoredRoot =
  | ({ readonly kind: "fields" } & StoredFields)
  | { readonly kind: "keyspace"; readonly keyspace: KeyspaceRecord }
  /** Only of one whose lease terms were changed. */
  | { readonly kind: "update"; readonly revision: Revision }
  | { readonly kind: "node"; readonly node: NodeRecord }
  /** Only of one whose addresses were changed. */
  | { readonly kind: "addressChange"; readonly sequence: number }
  | { readonly kind: "server"; readonly server: ServerEntry }
  | StoredMemory<RootResult>;

const storedRootCodec: Codec<StoredRoot> = union<StoredRoot>({
  fields: [
    1,
    struct<StoredFields>({ cluster: optional(clusterRecordCodec), lastKeyspaceId: uint }),
  ],
  keyspace: [2, struct({ keyspace: keyspaceRecordCodec })],
  node: [3, struct({ node: nodeRecordCodec })],
  client: [4, storedClientCodec],
  answer: [5, storedAnswerCodec(rootResultCodec)],
  floor: [6, storedFloorCodec],
  server: [7, struct({ server: serverEntryCodec })],
  update: [8, struct({ revision: brandedUint<Revision>() })],
  addressChange: [9, struct({ sequence: uint })],
});

/** Versions: 1, the first. 2: servers have records of their own. */
export const ROOT_FORM: SnapshotForm<StoredRoot> = {
  machine: "root",
  version: 2,
  record: storedRootCodec,
};

export function openRootCut(state: RootState, pieceBytes?: number): SnapshotCut {
  const { revision, timeMs, cluster, lastKeyspaceId } = state;
  const keyspaces = state.keyspaces.freeze();
  const updates = new Map(state.keyspaceUpdates.entries());
  const nodes = state.nodes.freeze();
  const sequences = new Map(state.addressSequences.entries());
  const servers = state.servers.freeze();
  const requests = state.requests.openCut();
  function* records(): Generator<StoredRoot> {
    yield { kind: "fields", cluster, lastKeyspaceId };
    for (const [, server] of servers.entries()) yield { kind: "server", server };
    for (const [keyspaceId, keyspace] of keyspaces.entries()) {
      yield { kind: "keyspace", keyspace };
      const updated = updates.get(keyspaceId);
      if (updated !== undefined) yield { kind: "update", revision: updated };
    }
    for (const [nodeId, node] of nodes.entries()) {
      yield { kind: "node", node };
      const sequence = sequences.get(nodeId);
      if (sequence !== undefined) yield { kind: "addressChange", sequence };
    }
    yield* requests.records();
  }
  const onClose = (): void => {
    for (const view of [keyspaces, nodes, servers, requests]) view.close();
  };
  const position = { group: ROOT_GROUP, revision, timeMs };
  return new RecordCut(ROOT_FORM, position, records(), { pieceBytes, onClose });
}

export class RootBuilder implements StateBuilder<StoredRoot> {
  readonly #state: RootState;
  readonly #install: (state: RootState) => void;
  #last: StoredRoot["kind"] | undefined;

  constructor(generation: number, install: (state: RootState) => void) {
    this.#state = emptyRoot(generation);
    this.#install = install;
  }

  begin({ revision, timeMs }: SnapshotPosition): void {
    this.#state.revision = revision;
    this.#state.timeMs = timeMs;
  }

  take(record: StoredRoot): string | undefined {
    if (!FOLLOWS[record.kind].includes(this.#last)) return "a record is out of order";
    this.#last = record.kind;
    switch (record.kind) {
      case "fields":
        this.#state.cluster = record.cluster;
        this.#state.lastKeyspaceId = record.lastKeyspaceId;
        return undefined;
      case "server":
        return this.#addServer(record.server);
      case "keyspace":
        return this.#addKeyspace(record.keyspace);
      case "update":
        return this.#addUpdate(record.revision);
      case "node":
        return this.#addNode(record.node);
      case "addressChange": {
        const [nodeId] = defined(this.#state.nodes.last(), "one comes before");
        this.#state.addressSequences.set(nodeId, record.sequence);
        return undefined;
      }
      case "floor":
      case "client":
      case "answer":
        return this.#state.requests.restore(record, this.#state);
    }
  }

  end(): string | undefined {
    const isWhole = this.#last === "floor" || this.#last === "answer";
    return isWhole ? undefined : "records are missing";
  }

  install(): void {
    this.#install(this.#state);
  }

  #addServer(server: ServerEntry): string | undefined {
    const { servers } = this.#state;
    if (server.serverId <= (servers.last()?.[0] ?? 0)) return "servers are not in order";
    servers.set(server.serverId, server);
    return undefined;
  }

  #addKeyspace(keyspace: KeyspaceRecord): string | undefined {
    const { keyspaces, keyspaceIds, lastKeyspaceId } = this.#state;
    const { keyspaceId, settings } = keyspace;
    const isInOrder = keyspaceId > (keyspaces.last()?.[0] ?? 0) && keyspaceId <= lastKeyspaceId;
    if (!isInOrder) return "keyspace ids are not in order";
    if (keyspaceIds.has(settings.name)) return "two keyspaces have one name";
    keyspaces.set(keyspaceId, keyspace);
    keyspaceIds.set(settings.name, keyspaceId);
    return undefined;
  }

  /** Of the keyspace before it. */
  #addUpdate(updated: Revision): string | undefined {
    const { keyspaces, keyspaceUpdates, revision } = this.#state;
    const [keyspaceId, { createdRevision }] = defined(keyspaces.last(), "one comes before");
    if (updated <= createdRevision || updated > revision)
      return "MR5: an update follows a creation";
    keyspaceUpdates.set(keyspaceId, updated);
    return undefined;
  }

  #addNode(node: NodeRecord): string | undefined {
    const { nodes, revision } = this.#state;
    const last = nodes.last()?.[0];
    if (last !== undefined && last >= node.nodeId) return "nodes are not in order";
    const { incarnation, predecessor, provenSince } = node;
    if (incarnation > revision) return "an incarnation is of the future";
    const isChain = predecessor < incarnation && provenSince > 0 && provenSince <= incarnation;
    if (!isChain) return "a registration does not follow the one before";
    nodes.set(node.nodeId, node);
    return undefined;
  }
}

/** What each record may come after. */
const FOLLOWS: Readonly<Record<StoredRoot["kind"], readonly (StoredRoot["kind"] | undefined)[]>> = {
  fields: [undefined],
  server: ["fields", "server"],
  keyspace: ["fields", "server", "keyspace", "update"],
  update: ["keyspace"],
  node: ["fields", "server", "keyspace", "update", "node", "addressChange"],
  addressChange: ["node"],
  floor: ["fields", "server", "keyspace", "update", "node", "addressChange"],
  client: ["floor", "answer"],
  answer: ["client", "answer"],
};
