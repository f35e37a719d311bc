/**
 * The registry of storage nodes: registering, listing, updating, draining and removing them
 * (proto/cadastre/v1/ownership.proto; ListNodes is in directory.proto).
 */

import { FLEET_AWARE_VERSION, SUPPORTED_FLEET_VERSION } from "../../base/cluster-version.ts";
import { described } from "../described.ts";
import type {
  ClaimKeyRulesRequest,
  DescribeNodeAnswer,
  DescribeNodeRequest,
  DrainNodeRequest,
  HeaderAnswer,
  ListNodesAnswer,
  ListNodesRequest,
  NodeRecord,
  ProcessStart,
  RegisterAnswer,
  RegisterRequest,
  RemoveNodeRequest,
  SetAddressesRequest,
  UpdateNodeAnswer,
  UpdateNodeRequest,
} from "../generated/messages.ts";
import { type Codec, Flaw, optional, refined } from "../protobuf/codec.ts";
import { text } from "../protobuf/scalars.ts";
import { type Loose, type Rpc, type Scope, unary } from "../rpc.ts";
import { addresses } from "./common.ts";
import { pageRequest } from "./reads.ts";

const processStart: Codec<ProcessStart> = described({
  lockFile: text({ max: 41, pattern: /^\d{1,20}:\d{1,20}$/, form: "a device and an inode, D:I" }),
});

const ownAddresses = refined(addresses, (all) =>
  all.length === 0 ? new Flaw("has no address; clients need one") : all,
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
  request: described({ start: optional(processStart) }),
  complete: (input) => ({ fleetVersion: SUPPORTED_FLEET_VERSION, ...input, start: input.start }),
});

/** Changes a live incarnation's addresses. A failed call may be partly applied: retry it. */
export const setAddresses: Rpc<"ownership", SetAddressesRequest, HeaderAnswer> = unary(
  "ownership",
  "SetAddresses",
  {
    role: "node",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    request: described({ addresses: ownAddresses }),
  },
);

/** States the key rules of a middleware, which is made after its node has registered. */
export const claimKeyRules: Rpc<"ownership", ClaimKeyRulesRequest, HeaderAnswer> = unary(
  "ownership",
  "ClaimKeyRules",
  {
    role: "node",
    scope: ({ keyspace, owner }) => ({ node: owner.nodeId, keyspaces: [keyspace] }),
    retry: "idempotent",
    group: "root",
    needs: () => [FLEET_AWARE_VERSION, "comparing the key rules of middlewares"],
    onSplit: "byHandler",
  },
);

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
  masks: "nodes",
  complete: pageRequest,
});

/** Changes a node's labels and capacity. The changes outlast the node's restarts. */
export const updateNode: Rpc<"ownership", UpdateNodeRequest, UpdateNodeAnswer> = unary(
  "ownership",
  "UpdateNode",
  {
    role: "operator",
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
    request: described({}, ({ removeLabels = [], setLabels = {} }) => {
      const at = removeLabels.findIndex((label) => Object.hasOwn(setLabels, label));
      return at === -1 ? undefined : new Flaw("is also set", `remove_labels[${at}]`);
    }),
  },
);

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
  },
);

/** Frees a node id. Name the `incarnation`, so that a retry after a lost answer succeeds. */
export const removeNode: Rpc<"ownership", RemoveNodeRequest, HeaderAnswer> = unary(
  "ownership",
  "RemoveNode",
  {
    role: "operator",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
  },
);

export const describeNode: Rpc<"ownership", DescribeNodeRequest, DescribeNodeAnswer> = unary(
  "ownership",
  "DescribeNode",
  {
    role: "reader",
    scope: ({ nodeId }) => ({ node: nodeId }),
    retry: "read",
    group: "any",
    onSplit: "byHandler",
  },
);

/** The node as it concerns these keyspaces, or nothing if it serves only others. */
function serving(node: NodeRecord, names: readonly string[]): NodeRecord[] {
  if (!node.keyspaces?.length) return [node];
  const keyspaces = node.keyspaces.filter((one) => names.includes(one));
  return keyspaces.length === 0 ? [] : [{ ...node, keyspaces }];
}
