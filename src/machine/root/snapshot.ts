/**
 * The root's records in a snapshot, in the order of the state below: its own fields, servers and
 * keyspaces by id, nodes by name, what cluster version 2 adds, the floor of request ids, remembered
 * answers by client and sequence. Golden tests hold the form.
 */

import { defined } from "../../base/assert.ts";
import { type Revision, ROOT_GROUP } from "../../base/brands.ts";
import { FIRST_VERSION } from "../../base/cluster-version.ts";
import { brandedUint, type Codec, optional, struct, text, uint, union } from "../../base/codec.ts";
import { RecordCut } from "../common/snapshot/record-cut.ts";
import type { StateBuilder } from "../common/snapshot/record-restore.ts";
import {
  storedAnswerCodec,
  storedClientCodec,
  storedFloorCodec,
  type StoredMemory,
} from "../common/requests/request-ids.ts";
import type { SnapshotForm, SnapshotPosition } from "../common/snapshot/snapshot-form.ts";
import type { SnapshotCut } from "../group.ts";
import { type RootResult, rootResultCodec } from "./commands.ts";
import { registrationBytes } from "./nodes.ts";
import { emptyRoot, type RootState } from "./state.ts";
import {
  clusterRecordCodec,
  type KeyspaceProfile,
  keyspaceProfileCodec,
  type KeyspaceRecord,
  keyspaceRecordCodec,
  type NodeProfile,
  nodeProfileCodec,
  type NodeRecord,
  nodeRecordCodec,
  type ServerEntry,
  serverEntryCodec,
} from "./types.ts";

/** The position tells these, and these are derived or have records of their own. */
type NotInFields =
  | ("generation" | "revision" | "timeMs")
  | ("keyspaces" | "keyspaceIds" | "keyspaceUpdates")
  | ("nodes" | "addressSequences" | "servers" | "requests")
  | ("version" | "nodeRemovedRevision" | "keyspaceProfiles" | "nodeProfiles" | "registryBytes");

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
  | { readonly kind: "version"; readonly version: number; readonly nodeRemovedRevision: Revision }
  | {
      readonly kind: "keyspaceProfile";
      readonly keyspaceId: number;
      readonly profile: KeyspaceProfile;
    }
  | { readonly kind: "nodeProfile"; readonly nodeId: string; readonly profile: NodeProfile }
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
  version: [10, struct({ version: uint, nodeRemovedRevision: brandedUint<Revision>() })],
  keyspaceProfile: [11, struct({ keyspaceId: uint, profile: keyspaceProfileCodec })],
  nodeProfile: [12, struct({ nodeId: text, profile: nodeProfileCodec })],
});

/**
 * Versions: 1, the first. 2: servers have records of their own. 3: the cluster version and the
 * profiles. At cluster version 1 form 2 is still written, which older servers can read.
 */
export const ROOT_FORM: SnapshotForm<StoredRoot> = {
  machine: "root",
  version: 3,
  readsFrom: 2,
  record: storedRootCodec,
};

function formOf({ version }: RootState): SnapshotForm<StoredRoot> {
  return version > FIRST_VERSION ? ROOT_FORM : { ...ROOT_FORM, version: 2 };
}

export function openRootCut(state: RootState, pieceBytes?: number): SnapshotCut {
  const { revision, timeMs, cluster, lastKeyspaceId, version, nodeRemovedRevision } = state;
  const keyspaceProfiles = [...state.keyspaceProfiles.entries()];
  const nodeProfiles = [...state.nodeProfiles.entries()];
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
    if (version > FIRST_VERSION) yield { kind: "version", version, nodeRemovedRevision };
    for (const [keyspaceId, profile] of keyspaceProfiles) {
      yield { kind: "keyspaceProfile", keyspaceId, profile };
    }
    for (const [nodeId, profile] of nodeProfiles) yield { kind: "nodeProfile", nodeId, profile };
    yield* requests.records();
  }
  const onClose = (): void => {
    for (const view of [keyspaces, nodes, servers, requests]) view.close();
  };
  const position = { group: ROOT_GROUP, revision, timeMs };
  return new RecordCut(formOf(state), position, records(), { pieceBytes, onClose });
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
      case "version":
        this.#state.version = record.version;
        this.#state.nodeRemovedRevision = record.nodeRemovedRevision;
        return record.version > FIRST_VERSION ? undefined : "the first version has no record";
      case "keyspaceProfile":
        this.#state.keyspaceProfiles.set(record.keyspaceId, record.profile);
        return this.#state.keyspaces.has(record.keyspaceId) ? undefined : "a keyspace is missing";
      case "nodeProfile":
        this.#state.nodeProfiles.set(record.nodeId, record.profile);
        this.#state.registryBytes += registrationBytes(record.profile);
        return this.#state.nodes.has(record.nodeId) ? undefined : "a node is missing";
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

  formVersion(): number {
    return formOf(this.#state).version;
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
    this.#state.registryBytes += registrationBytes(node);
    return undefined;
  }
}

const UP_TO_NODES = ["fields", "server", "keyspace", "update", "node", "addressChange"] as const;

/** What each record may come after. */
const FOLLOWS: Readonly<Record<StoredRoot["kind"], readonly (StoredRoot["kind"] | undefined)[]>> = {
  fields: [undefined],
  server: ["fields", "server"],
  keyspace: ["fields", "server", "keyspace", "update"],
  update: ["keyspace"],
  node: UP_TO_NODES,
  addressChange: ["node"],
  version: UP_TO_NODES,
  keyspaceProfile: ["version", "keyspaceProfile"],
  nodeProfile: ["version", "keyspaceProfile", "nodeProfile"],
  floor: [...UP_TO_NODES, "version", "keyspaceProfile", "nodeProfile"],
  client: ["floor", "answer"],
  answer: ["client", "answer"],
};
