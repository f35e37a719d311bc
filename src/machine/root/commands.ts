/**
 * What can be asked of the root, and what it answers. The binary form is stored in the log: tags
 * are never reused, fields of a shipped command never change.
 */

import type { GroupId, Incarnation, Revision, ServerId } from "../../base/brands.ts";
import {
  bool,
  brandedUint,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  union,
} from "../../base/codec.ts";
import { addressChangeCodec, type SetAddresses } from "../common/address-change.ts";
import { type RequestId, requestIdCodec } from "../common/requests/request-ids.ts";
import {
  type ClusterRecord,
  clusterRecordCodec,
  type KeyspaceProfile,
  keyspaceProfileCodec,
  type KeyspaceRecord,
  keyspaceRecordCodec,
  type KeyspaceSettings,
  keyspaceSettingsCodec,
  type Label,
  labelCodec,
  type NodeRecord,
  nodeRecordCodec,
  type PlacementPolicy,
  placementPolicyCodec,
  type ProcessStart,
  processStartCodec,
  type ServerEntry,
  type ServerRecord,
  serverRecordCodec,
} from "./types.ts";

export interface RootRequest {
  /** Set for createKeyspace, updateKeyspace and registerNode (law 5); others are safe to repeat. */
  readonly requestId: RequestId | undefined;
  readonly command: RootCommand;
}

export type RootCommand =
  | InitCluster
  | CreateKeyspace
  | MarkKeyspaceReady
  | UpdateKeyspace
  | RegisterNode
  | SetAddresses
  | AddServer
  | RecordStore
  | RemoveServer
  | RaiseVersion
  | DeleteKeyspace
  | DrainNode
  | RemoveNode;

/** The first command of a cluster's life. A repeat changes nothing. */
export interface InitCluster {
  readonly kind: "initCluster";
  readonly cluster: ClusterRecord;
}

/** Records a keyspace as "creating"; the root's leader then has the shard make its first range. */
export interface CreateKeyspace {
  readonly kind: "createKeyspace";
  readonly settings: KeyspaceSettings;
  /** The shard that will hold its ranges. */
  readonly group: GroupId;
  /** From cluster version 2. */
  readonly profile?: KeyspaceProfile | undefined;
}

/** The shard has made the first range. A repeat changes nothing. */
export interface MarkKeyspaceReady {
  readonly kind: "markKeyspaceReady";
  readonly keyspaceId: number;
}

/** Records other lease terms; the root's leader then tells the shard. A repeat changes nothing. */
export interface UpdateKeyspace {
  readonly kind: "updateKeyspace";
  readonly keyspaceId: number;
  /** 0, with a policy: the lease terms stay as they are. */
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** From cluster version 2. */
  readonly policy?: PlacementPolicy | undefined;
}

/**
 * From cluster version 2, in two steps: "deleting", after which the root's leader has the shard end
 * the leases and drop the ranges, and "deleted", which frees the name. A repeat changes nothing.
 */
export interface DeleteKeyspace {
  readonly kind: "deleteKeyspace";
  readonly keyspaceId: number;
  readonly step: (typeof DELETION_STEPS)[number];
}

const DELETION_STEPS = ["deleting", "deleted"] as const;

/** Makes a new incarnation of a storage node: the revision of this entry (law 13). */
export interface RegisterNode {
  readonly kind: "registerNode";
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly start: ProcessStart | undefined;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: readonly Label[];
  readonly capacity: number;
  /** The keyspaces that it serves; undefined: all. From cluster version 2. */
  readonly keyspaces?: readonly string[] | undefined;
}

/** Starts or ends the draining of a storage node. From cluster version 2. */
export interface DrainNode {
  readonly kind: "drainNode";
  readonly nodeId: string;
  /** Set: only this process is meant, because it shuts down. Otherwise the node, over restarts. */
  readonly incarnation: Incarnation | undefined;
  readonly isDraining: boolean;
}

/** Frees a node id, after every shard has fenced this incarnation. From cluster version 2. */
export interface RemoveNode {
  readonly kind: "removeNode";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

/** Raises the cluster version. Without effect if the cluster has a server that was not asked. */
export interface RaiseVersion {
  readonly kind: "raiseVersion";
  readonly version: number;
  /** Those that have reported that they support it. */
  readonly serverIds: readonly ServerId[];
}

/**
 * Makes a server part of the cluster, in no group yet; or gives one that is known other addresses,
 * with its store's uuid or none. A repeat changes nothing.
 */
export interface AddServer {
  readonly kind: "addServer";
  readonly server: ServerRecord;
  readonly storeUuid: string;
}

/**
 * The store of a server that the cluster was born with, as the leader has met it. Only the first
 * one counts; a repeat changes nothing.
 */
export interface RecordStore {
  readonly kind: "recordStore";
  readonly serverId: ServerId;
  readonly storeUuid: string;
}

/**
 * In two steps: "leaving", from which on no group takes it in, and "removed", once no group has it.
 * The server is then no part of the cluster any more, for good. A repeat changes nothing.
 */
export interface RemoveServer {
  readonly kind: "removeServer";
  readonly serverId: ServerId;
  readonly step: (typeof REMOVAL_STEPS)[number];
}

export const REMOVAL_STEPS = ["leaving", "removed"] as const;

export interface RootAnswer {
  readonly replayed: boolean;
  readonly revision: Revision;
  readonly result: RootResult;
}

export type RootResult =
  | { readonly kind: "done" }
  | { readonly kind: "keyspaceRecorded"; readonly keyspace: KeyspaceRecord }
  | { readonly kind: "nodeRegistered"; readonly node: NodeRecord }
  | RootRefused;

export const ROOT_REFUSALS = [
  "requestIdReused",
  "requestIdExpired",
  "seenRevisionAhead",
  "clusterNotInitialised",
  "keyspaceExists",
  "keyspaceNotFound",
  "groupNotFound",
  "nodeIdTaken",
  "tooManyKeyspaces",
  "serverNotFound",
  "serverIdTaken",
  "serverIdNotNew",
  "serverRemoved",
  "serverStays",
  "lastServer",
  "requestMemoryFull",
  "nodeNotFound",
  "nodeRestarted",
  "registryFull",
] as const;

/** Nothing was changed. */
export interface RootRefused {
  readonly kind: "refused";
  readonly reason: (typeof ROOT_REFUSALS)[number];
  readonly subject: string;
}

/** What changed, as data. */
export type RootEvent =
  | { readonly kind: "clusterInitialised"; readonly cluster: ClusterRecord }
  | { readonly kind: "keyspaceChanged"; readonly keyspace: KeyspaceRecord }
  | { readonly kind: "nodeRegistered"; readonly node: NodeRecord }
  | { readonly kind: "serverChanged"; readonly server: ServerEntry };

const creation = { settings: keyspaceSettingsCodec, group: brandedUint<GroupId>() };
const update = { keyspaceId: uint, leaseDurationMs: uint, renewIntervalMs: uint };
const registration = {
  nodeId: text,
  dataUuid: text,
  start: optional(processStartCodec),
  addresses: list(text),
  zone: text,
  labels: list(labelCodec),
  capacity: uint,
};
const incarnation = brandedUint<Incarnation>();

/** Tags from 10 on belong to cluster version 2. */
export const rootCommandCodec: Codec<RootCommand> = union<RootCommand>({
  initCluster: [1, struct({ cluster: clusterRecordCodec })],
  createKeyspace: [
    2,
    struct(creation),
    { tag: 11, when: "profile", codec: struct({ ...creation, profile: keyspaceProfileCodec }) },
  ],
  markKeyspaceReady: [3, struct({ keyspaceId: uint })],
  registerNode: [
    4,
    struct(registration),
    { tag: 12, when: "keyspaces", codec: struct({ ...registration, keyspaces: list(text) }) },
  ],
  addServer: [5, struct({ server: serverRecordCodec, storeUuid: text })],
  removeServer: [6, struct({ serverId: brandedUint<ServerId>(), step: oneOf(REMOVAL_STEPS) })],
  recordStore: [7, struct({ serverId: brandedUint<ServerId>(), storeUuid: text })],
  updateKeyspace: [
    8,
    struct(update),
    { tag: 13, when: "policy", codec: struct({ ...update, policy: placementPolicyCodec }) },
  ],
  setAddresses: [9, addressChangeCodec],
  raiseVersion: [10, struct({ version: uint, serverIds: list(brandedUint<ServerId>()) })],
  deleteKeyspace: [14, struct({ keyspaceId: uint, step: oneOf(DELETION_STEPS) })],
  drainNode: [15, struct({ nodeId: text, incarnation: optional(incarnation), isDraining: bool })],
  removeNode: [16, struct({ nodeId: text, incarnation })],
});

export const rootRequestCodec: Codec<RootRequest> = struct<RootRequest>({
  requestId: optional(requestIdCodec),
  command: rootCommandCodec,
});

export const rootResultCodec: Codec<RootResult> = union<RootResult>({
  done: [1, struct({})],
  keyspaceRecorded: [2, struct({ keyspace: keyspaceRecordCodec })],
  nodeRegistered: [3, struct({ node: nodeRecordCodec })],
  refused: [4, struct({ reason: oneOf(ROOT_REFUSALS), subject: text })],
});

export const rootAnswerCodec: Codec<RootAnswer> = struct<RootAnswer>({
  replayed: bool,
  revision: brandedUint<Revision>(),
  result: rootResultCodec,
});

export function refuse(reason: RootRefused["reason"], subject: string): RootResult {
  return { kind: "refused", reason, subject };
}

/** About how many bytes a result takes, encoded. */
export function rootResultBytes(result: RootResult): number {
  switch (result.kind) {
    case "done":
      return RESULT_BYTES;
    case "refused":
      return RESULT_BYTES + result.subject.length;
    case "keyspaceRecorded":
      return RESULT_BYTES + RECORD_BYTES;
    case "nodeRegistered": {
      const { addresses, labels } = result.node;
      const texts = [...addresses, ...labels.flatMap(({ name, value }) => [name, value])];
      return texts.reduce((bytes, { length }) => bytes + length, RESULT_BYTES + RECORD_BYTES);
    }
  }
}

const RESULT_BYTES = 16;
const RECORD_BYTES = 256;
