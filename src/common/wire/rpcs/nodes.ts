/**
 * The registry of storage nodes: registering, listing, updating, draining and removing them
 * (proto/cadastre/v1/ownership.proto; ListNodes is in directory.proto).
 */

import type { GroupId, Incarnation } from "../../base/brands.ts";
import { LABELS_MAX, SERVED_KEYSPACES_MAX, WHY_CHARS_MAX } from "../limits.ts";
import { type Codec, Flaw, mapped, optional, present, refined } from "../protobuf/codec.ts";
import { list, message, numbers, partOf } from "../protobuf/messages.ts";
import { bool, flag, string, prose, text, uint64 } from "../protobuf/scalars.ts";
import { type Loose, type Rpc, type Scope, unary } from "../rpc.ts";
import {
  addresses,
  type Header,
  header,
  type HeaderAnswer,
  headerAnswer,
  keyRules,
  type Labels,
  labels,
  name,
  type Owner,
  owner,
  type RequestId,
  requestId,
  orNumber,
} from "./common.ts";
import {
  pageFields,
  type PageRequest,
  type PartialAnswer,
  type PartialRequest,
  pageRequest,
  pageToken,
  unavailableGroups,
} from "./reads.ts";

export interface RegisterRequest {
  readonly requestId: RequestId;
  readonly nodeId: string;
  readonly dataUuid: string;
  /** Empty for a node that serves no requests. */
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: number;
  readonly start: ProcessStart | undefined;
  /** Those that automatic placement may give it ranges of; absent or empty: all. */
  readonly keyspaces?: readonly string[] | undefined;
  /** The node has a session and a watch in every shard. Required once several are in use. */
  readonly severalShards?: boolean | undefined;
  /** This process reports its readiness to each shard. */
  readonly reportsReadiness?: boolean | undefined;
  /** Nodes with the same name run in one process. */
  readonly member?: string | undefined;
  /** Rejects the registration while another live node has one of the addresses. */
  readonly exclusiveAddress?: boolean | undefined;
  /** Rejects the registration while a running node of its keyspace shares none of these rules. */
  readonly keyRules?: readonly string[] | undefined;
}

/** By it the directory tells that the process before this one is dead (law 13). */
export interface ProcessStart {
  readonly bootId: string;
  /** "device:inode". */
  readonly lockFile: string;
  readonly startCount: number;
  readonly lockSurvivesClose?: boolean | undefined;
}

export interface RegisterAnswer {
  readonly header: Header;
  readonly incarnation: Incarnation;
  readonly shardGroups: readonly GroupId[];
  readonly replayed: boolean;
  /** undefined: the first registration of the node. */
  readonly predecessor: Incarnation | undefined;
  readonly proven: boolean;
}

/** One spelling inside, lower case without dashes: two spellings are not two UUIDs. */
export const uuid: Codec<string> = refined(string, (wire) => {
  const value = wire.length > 64 ? "" : wire.replaceAll("-", "").toLowerCase();
  return /^[0-9a-f]{32}$/.test(value) ? value : new Flaw("must be 32 hex digits, dashes allowed");
});

const processStart: Codec<ProcessStart> = message({
  bootId: uuid,
  lockFile: text({ max: 41, pattern: /^\d{1,20}:\d{1,20}$/, form: "a device and an inode, D:I" }),
  startCount: uint64({ min: 1 }),
  lockSurvivesClose: flag,
});

const ownAddresses = refined(addresses, (all) =>
  all.length === 0 ? new Flaw("has no address; clients need one") : all,
);

export const zone: Codec<string> = mapped(
  optional(orNumber(name)),
  (given) => given ?? "",
  (value) => value,
);

export const servedKeyspaces: Codec<readonly string[] | undefined> = optional(
  list(name, { max: SERVED_KEYSPACES_MAX }),
);

export function registrationScope(node: Pick<RegisterRequest, "nodeId" | "keyspaces">): Scope {
  return { node: node.nodeId, keyspaces: node.keyspaces?.length ? node.keyspaces : "all" };
}

export const register: Rpc<
  "ownership",
  RegisterRequest,
  RegisterAnswer,
  Loose<RegisterRequest, "requestId" | "start">
> = unary("ownership", "Register", {
  role: "node",
  scope: registrationScope,
  retry: "requestId",
  group: "root",
  onSplit: "byHandler",
  request: message({
    requestId,
    nodeId: name,
    dataUuid: uuid,
    addresses,
    zone,
    labels,
    capacity: uint64(),
    start: optional(processStart),
    keyspaces: servedKeyspaces,
    severalShards: flag,
    reportsReadiness: flag,
    member: optional(name),
    exclusiveAddress: flag,
    keyRules: optional(keyRules),
  }),
  answer: message({
    header,
    incarnation: uint64({ min: 1 }),
    shardGroups: numbers({ min: 1 }),
    replayed: bool,
    predecessor: optional(uint64()),
    proven: bool,
  }),
  complete: (input) => ({ ...input, start: input.start }),
});

export interface SetAddressesRequest {
  readonly owner: Owner;
  /** From 1, higher with each change of this incarnation: the highest holds. */
  readonly sequence: number;
  readonly addresses: readonly string[];
}

/** Changes a live incarnation's addresses. A failed call may be partly applied: retry it. */
export const setAddresses: Rpc<"ownership", SetAddressesRequest, HeaderAnswer> = unary(
  "ownership",
  "SetAddresses",
  {
    role: "node",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    request: message({ owner, sequence: uint64({ min: 1 }), addresses: ownAddresses }),
    answer: headerAnswer,
  },
);

export interface NodeRecord {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: number;
  readonly sessionOpen: boolean;
  readonly rangesOwned: number;
  readonly sessionRemainingMs: number;
  readonly rangesUntrusted: number;
  /** Those that it serves; absent: all. */
  readonly keyspaces?: readonly string[] | undefined;
  readonly draining?: boolean | undefined;
}

export type ListNodesRequest = PageRequest & PartialRequest;

export interface ListNodesAnswer extends PartialAnswer {
  readonly header: Header;
  readonly nodes: readonly NodeRecord[];
  readonly nextPageToken: string;
}

const nodeRecord: Codec<NodeRecord> = message({
  nodeId: name,
  incarnation: uint64({ min: 1 }),
  addresses,
  zone,
  labels,
  capacity: uint64(),
  sessionOpen: bool,
  rangesOwned: uint64(),
  sessionRemainingMs: uint64(),
  rangesUntrusted: uint64(),
  keyspaces: servedKeyspaces,
  draining: flag,
});

export const listNodes: Rpc<
  "directory",
  ListNodesRequest,
  ListNodesAnswer,
  Loose<ListNodesRequest>
> = unary("directory", "ListNodes", {
  role: "reader",
  scope: () => ({ keyspaces: [] }),
  limitTo: (answer, names) => ({
    ...answer,
    nodes: answer.nodes.flatMap((node) => serving(node, names)),
  }),
  retry: "read",
  group: "root",
  onSplit: "byHandler",
  request: partOf({ ...pageFields, allowPartial: flag }),
  answer: message({ header, nodes: list(nodeRecord), nextPageToken: pageToken, unavailableGroups }),
  masks: "nodes",
  complete: pageRequest,
});

export interface UpdateNodeRequest {
  readonly requestId: RequestId;
  readonly nodeId: string;
  readonly setLabels?: Labels | undefined;
  readonly removeLabels?: readonly string[] | undefined;
  readonly capacity?: number | undefined;
  /** Forgets earlier updates. The node's own values return when it next registers. */
  readonly reset?: boolean | undefined;
}

export interface UpdateNodeAnswer extends HeaderAnswer {
  readonly labels: Labels;
  readonly capacity: number;
}

/** Changes a node's labels and capacity. The changes outlast the node's restarts. */
export const updateNode: Rpc<"ownership", UpdateNodeRequest, UpdateNodeAnswer> = unary(
  "ownership",
  "UpdateNode",
  {
    role: "operator",
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
    request: message(
      {
        requestId,
        nodeId: name,
        setLabels: optional(labels),
        removeLabels: optional(list(name, { max: LABELS_MAX })),
        capacity: present(uint64()),
        reset: flag,
      },
      ({ removeLabels = [], setLabels = {} }) => {
        const at = removeLabels.findIndex((label) => Object.hasOwn(setLabels, label));
        return at === -1 ? undefined : new Flaw("is also set", `remove_labels[${at}]`);
      },
    ),
    answer: message({ header, labels, capacity: uint64() }),
  },
);

export interface DrainNodeRequest {
  readonly requestId: RequestId;
  readonly nodeId: string;
  /** Set by a process that shuts down: the node's next registration ends the drain. */
  readonly incarnation?: Incarnation | undefined;
  readonly undrain?: boolean | undefined;
}

/** Starts or ends a drain and returns at once. `describeNode` shows its progress. */
export const drainNode: Rpc<"ownership", DrainNodeRequest, HeaderAnswer> = unary(
  "ownership",
  "DrainNode",
  {
    role: "operator",
    scope: ({ nodeId }) => ({ node: nodeId }),
    ownerMay: true,
    retry: "requestId",
    group: "root",
    onSplit: "byHandler",
    request: message({ requestId, nodeId: name, incarnation: optional(uint64()), undrain: flag }),
    answer: headerAnswer,
  },
);

export interface RemoveNodeRequest {
  readonly nodeId: string;
  /** Makes a repeat safe: only this registration is meant. */
  readonly incarnation?: Incarnation | undefined;
  readonly acceptDataLoss?: boolean | undefined;
}

/** Frees a node id. Name the `incarnation`, so that a retry after a lost answer succeeds. */
export const removeNode: Rpc<"ownership", RemoveNodeRequest, HeaderAnswer> = unary(
  "ownership",
  "RemoveNode",
  {
    role: "operator",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    request: message({ nodeId: name, incarnation: optional(uint64()), acceptDataLoss: flag }),
    answer: headerAnswer,
  },
);

export interface DescribeNodeRequest extends PartialRequest {
  readonly nodeId: string;
  /** Asks for `oldCopies` and `oldCopiesKept` too. */
  readonly countOldCopies?: boolean | undefined;
  /** Also fills in `rangesUnflushed` and `unflushedWhy`. */
  readonly countUnflushed?: boolean | undefined;
}

export interface DescribeNodeAnswer extends PartialAnswer {
  readonly header: Header;
  readonly incarnation: Incarnation;
  readonly draining: boolean;
  /** A drain has handed everything over when this is 0. */
  readonly rangesMovable: number;
  readonly rangesWithoutTarget: number;
  readonly rangesLocal: number;
  readonly rangesManual: number;
  /** Copies of local data that have moved away, and that the node has not deleted yet. */
  readonly oldCopies?: number | undefined;
  /** The part of `oldCopies` that the node has not been told to delete yet. */
  readonly oldCopiesKept?: number | undefined;
  /** Ranges that have left without their unsaved state, since the node was last granted one. */
  readonly rangesUnflushed?: number | undefined;
  readonly unflushedWhy?: string | undefined;
}

export const describeNode: Rpc<"ownership", DescribeNodeRequest, DescribeNodeAnswer> = unary(
  "ownership",
  "DescribeNode",
  {
    role: "reader",
    scope: ({ nodeId }) => ({ node: nodeId }),
    retry: "read",
    group: "any",
    onSplit: "byHandler",
    request: message({
      nodeId: name,
      allowPartial: flag,
      countOldCopies: flag,
      countUnflushed: flag,
    }),
    answer: message({
      header,
      incarnation: uint64({ min: 1 }),
      draining: bool,
      rangesMovable: uint64(),
      rangesWithoutTarget: uint64(),
      rangesLocal: uint64(),
      rangesManual: uint64(),
      oldCopies: optional(uint64()),
      oldCopiesKept: optional(uint64()),
      rangesUnflushed: optional(uint64()),
      unflushedWhy: optional(prose({ max: 2 * WHY_CHARS_MAX })),
      unavailableGroups,
    }),
  },
);

/** The node as it concerns these keyspaces, or nothing if it serves only others. */
function serving(node: NodeRecord, names: readonly string[]): NodeRecord[] {
  if (!node.keyspaces?.length) return [node];
  const keyspaces = node.keyspaces.filter((one) => names.includes(one));
  return keyspaces.length === 0 ? [] : [{ ...node, keyspaces }];
}
