/**
 * The services' methods over the retry loop: what each call is (read or mutation, present state or
 * not), which group it concerns, and what is filled in.
 */

import { type GroupId, ROOT_GROUP } from "../base/brands.ts";
import { keyToBytes } from "../base/key.ts";
import { WHOLE_SPAN } from "../base/span.ts";
import type * as api from "../wire/api.ts";
import { usesPlacement } from "../wire/api-keyspaces.ts";
import type { CallOptions, CallSpec } from "./call.ts";
import { hashedAnswer } from "./hashed-answer.ts";
import type {
  ClientCluster,
  ClientDirectory,
  ClientKeyspaces,
  ClientOwnership,
} from "./requests.ts";

/** What the methods need from the client. */
export interface MethodCore {
  call<Answer extends { readonly header: api.Header }>(
    spec: CallSpec<Answer>,
    options: CallOptions,
  ): Promise<Answer>;
  /** Runs a mutation under the given or a new request id of the group. */
  withRequestId<Answer>(
    given: api.RequestId | undefined,
    group: GroupId,
    options: CallOptions,
    run: (requestId: api.RequestId, options: CallOptions) => Promise<Answer>,
  ): Promise<Answer>;
  /** Throws DENIED unless the cluster has the features of version 2. */
  requireVersion(feature: string, options: CallOptions): Promise<void>;
  /** Throws NOT_FOUND. */
  groupOfKeyspace(keyspace: string, options: CallOptions): Promise<GroupId>;
  /** undefined: not heard of yet. */
  knownGroupOfKeyspace(keyspace: string): GroupId | undefined;
  noteKeyspaces(keyspaces: readonly api.KeyspaceRecord[]): void;
}

const LINEARIZABLE: api.ReadOptions = { kind: "linearizable" };

type Send<Answer> = CallSpec<Answer>["send"];

function read<Answer>(
  name: string,
  send: Send<Answer>,
  rest: { group?: GroupId | undefined; presentState?: boolean; mayLag?: boolean } = {},
): CallSpec<Answer> {
  const { group, presentState = true, mayLag = false } = rest;
  return { name, effect: "read", group, presentState, mayLag, requestId: undefined, send };
}

function mutation<Answer>(
  name: string,
  group: GroupId | undefined,
  send: Send<Answer>,
  requestId?: api.RequestId,
): CallSpec<Answer> {
  return { name, effect: "mutation", group, presentState: false, requestId, send };
}

export function directoryMethods(core: MethodCore): ClientDirectory {
  const freshness = (keyspace: string, options: api.ReadOptions, pageToken = "") => ({
    group: options.kind === "linearizable" ? core.knownGroupOfKeyspace(keyspace) : undefined,
    presentState: pageToken === "",
    mayLag: options.kind !== "linearizable",
  });
  return {
    lookup: (input, options = {}) => {
      const request = { ...input, key: keyToBytes(input.key), read: input.read ?? LINEARIZABLE };
      const rest = freshness(request.keyspace, request.read);
      return core.call(
        read("lookup", (s, c) => hashedAnswer(input.hashKey, s.directory.lookup(request, c)), rest),
        options,
      );
    },
    lookupBatch: (input, options = {}) => {
      const keys = input.keys.map(keyToBytes);
      const request = { ...input, keys, read: input.read ?? LINEARIZABLE };
      const rest = freshness(request.keyspace, request.read);
      return core.call(
        read(
          "lookupBatch",
          (s, c) => hashedAnswer(input.hashKeys, s.directory.lookupBatch(request, c)),
          rest,
        ),
        options,
      );
    },
    getRange: (input, options = {}) => {
      const request = { ...input, read: input.read ?? LINEARIZABLE };
      const rest = { mayLag: request.read.kind !== "linearizable" };
      return core.call(
        read("getRange", (s, c) => s.directory.getRange(request, c), rest),
        options,
      );
    },
    listRanges: (input, options = {}) => {
      const request: api.ListRangesRequest = {
        keyspace: input.keyspace,
        span: input.span ?? WHOLE_SPAN,
        nodeId: input.nodeId,
        unownedOnly: input.unownedOnly ?? false,
        pageSize: input.pageSize ?? 0,
        pageToken: input.pageToken ?? "",
        read: input.read ?? LINEARIZABLE,
      };
      const rest = freshness(request.keyspace, request.read, request.pageToken);
      return core.call(
        read("listRanges", (s, c) => s.directory.listRanges(request, c), rest),
        options,
      );
    },
    listNodes: (input, options = {}) => {
      const request = pageRequest(input);
      const rest = { group: ROOT_GROUP, presentState: request.pageToken === "" };
      return core.call(
        read("listNodes", (s, c) => s.directory.listNodes(request, c), rest),
        options,
      );
    },
  };
}

export function ownershipMethods(core: MethodCore): ClientOwnership {
  return {
    register: (input, options = {}) =>
      core.withRequestId(input.requestId, ROOT_GROUP, options, async (requestId, left) => {
        if (input.keyspaces?.length) await core.requireVersion("naming a node's keyspaces", left);
        const request = { ...input, requestId, start: input.start };
        return core.call(
          mutation("register", ROOT_GROUP, (s, c) => s.ownership.register(request, c), requestId),
          left,
        );
      }),
    openSession: (request, options = {}) =>
      core.call(
        mutation("openSession", request.group, (s, c) => s.ownership.openSession(request, c)),
        options,
      ),
    setAddresses: (request, options = {}) =>
      core.call(
        mutation("setAddresses", ROOT_GROUP, (s, c) => s.ownership.setAddresses(request, c)),
        options,
      ),
    accept: (request, options = {}) =>
      core.call(
        mutation("accept", request.group, (s, c) => s.ownership.accept(request, c)),
        options,
      ),
    renew: (request, options = {}) =>
      core.call(
        mutation("renew", request.group, (s, c) => s.ownership.renew(request, c)),
        options,
      ),
    grant: (input, options = {}) =>
      core.withRequestId(input.requestId, input.group, options, (requestId, left) => {
        const { handOver = false, nowWhy, reOnboard = false } = input;
        const request = { ...input, requestId, handOver, nowWhy, reOnboard };
        return core.call(
          mutation("grant", input.group, (s, c) => s.ownership.grant(request, c), requestId),
          left,
        );
      }),
    withdrawSuccessor: (input, options = {}) =>
      core.withRequestId(input.requestId, input.group, options, (requestId, left) => {
        const request = { ...input, requestId };
        const send: Send<api.WithdrawSuccessorAnswer> = (s, c) =>
          s.ownership.withdrawSuccessor(request, c);
        return core.call(mutation("withdrawSuccessor", input.group, send, requestId), left);
      }),
    release: (input, options = {}) => {
      const ranges = input.ranges.map((item) => ({
        ...item,
        handOverRevision: item.handOverRevision,
        descriptorRevision: item.descriptorRevision,
      }));
      const request = { ...input, ranges, untrusted: input.untrusted ?? false };
      return core.call(
        mutation("release", request.group, (s, c) => s.ownership.release(request, c)),
        options,
      );
    },
    ...boundsMethods(core),
    ...nodeMethods(core),
  };
}

type NodeMethods = Pick<
  ClientOwnership,
  "drainNode" | "removeNode" | "describeNode" | "explainRange"
>;

function nodeMethods(core: MethodCore): NodeMethods {
  return {
    drainNode: (input, options = {}) =>
      core.withRequestId(input.requestId, ROOT_GROUP, options, async (requestId, left) => {
        await core.requireVersion("draining a node", left);
        const request = { ...input, requestId };
        return core.call(
          mutation("drainNode", ROOT_GROUP, (s, c) => s.ownership.drainNode(request, c), requestId),
          left,
        );
      }),
    removeNode: async (request, options = {}) => {
      await core.requireVersion("removing a node", options);
      return core.call(
        mutation("removeNode", ROOT_GROUP, (s, c) => s.ownership.removeNode(request, c)),
        options,
      );
    },
    describeNode: async (request, options = {}) => {
      await core.requireVersion("draining or removing a node", options);
      return core.call(
        read("describeNode", (s, c) => s.ownership.describeNode(request, c)),
        options,
      );
    },
    explainRange: async (request, options = {}) => {
      await core.requireVersion("explaining placement", options);
      return core.call(
        read("explainRange", (s, c) => s.ownership.explainRange(request, c)),
        options,
      );
    },
  };
}

type BoundsMethods = Pick<ClientOwnership, "splitRange" | "mergeRanges" | "refuseBounds">;

function boundsMethods(core: MethodCore): BoundsMethods {
  return {
    splitRange: (input, options = {}) =>
      core.withRequestId(input.requestId, input.group, options, (requestId, left) => {
        const request = { ...input, requestId, atOnce: input.atOnce ?? false };
        const send: Send<api.BoundsAnswer> = (s, c) => s.ownership.splitRange(request, c);
        return core.call(mutation("splitRange", input.group, send, requestId), left);
      }),
    mergeRanges: (input, options = {}) =>
      core.withRequestId(input.requestId, input.group, options, (requestId, left) => {
        const request = { ...input, requestId, atOnce: input.atOnce ?? false };
        const send: Send<api.BoundsAnswer> = (s, c) => s.ownership.mergeRanges(request, c);
        return core.call(mutation("mergeRanges", input.group, send, requestId), left);
      }),
    refuseBounds: (request, options = {}) =>
      core.call(
        mutation("refuseBounds", request.group, (s, c) => s.ownership.refuseBounds(request, c)),
        options,
      ),
  };
}

export function keyspacesMethods(core: MethodCore): ClientKeyspaces {
  return {
    createKeyspace: (input, options = {}) =>
      core.withRequestId(input.requestId, ROOT_GROUP, options, async (requestId, left) => {
        if (usesPlacement(input) || input.splitKeys?.length) {
          await core.requireVersion("automatic placement", left);
        }
        const request = { ...input, requestId };
        const send: Send<api.CreateKeyspaceAnswer> = (s, c) =>
          s.keyspaces.createKeyspace(request, c);
        const answer = await core.call(
          mutation("createKeyspace", ROOT_GROUP, send, requestId),
          left,
        );
        core.noteKeyspaces([answer.keyspace]);
        return answer;
      }),
    updateKeyspace: (input, options = {}) =>
      core.withRequestId(input.requestId, ROOT_GROUP, options, async (requestId, left) => {
        if (input.placement !== undefined) await core.requireVersion("automatic placement", left);
        const { leaseDurationMs = 0, renewIntervalMs = 0 } = input;
        const request = { ...input, requestId, leaseDurationMs, renewIntervalMs };
        const send: Send<api.UpdateKeyspaceAnswer> = (s, c) =>
          s.keyspaces.updateKeyspace(request, c);
        return core.call(mutation("updateKeyspace", ROOT_GROUP, send, requestId), left);
      }),
    deleteKeyspace: async (request, options = {}) => {
      await core.requireVersion("deleting a keyspace", options);
      const send: Send<api.DeleteKeyspaceAnswer> = (s, c) => s.keyspaces.deleteKeyspace(request, c);
      return core.call(mutation("deleteKeyspace", ROOT_GROUP, send), options);
    },
    listKeyspaces: async (input, options = {}) => {
      const request = pageRequest(input);
      const rest = { group: ROOT_GROUP, presentState: request.pageToken === "" };
      const send: Send<api.ListKeyspacesAnswer> = (s, c) => s.keyspaces.listKeyspaces(request, c);
      const answer = await core.call(read("listKeyspaces", send, rest), options);
      core.noteKeyspaces(answer.keyspaces);
      return answer;
    },
    defineRanges: async (input, options = {}) => {
      const group = await core.groupOfKeyspace(input.keyspace, options);
      return core.withRequestId(input.requestId, group, options, (requestId, left) => {
        const request = { ...input, requestId };
        const send: Send<api.DefineRangesAnswer> = (s, c) => s.keyspaces.defineRanges(request, c);
        return core.call(mutation("defineRanges", group, send, requestId), left);
      });
    },
    stageImport: (request, options = {}) => {
      const group = core.knownGroupOfKeyspace(request.keyspace);
      const send: Send<api.StageImportAnswer> = (s, c) => s.keyspaces.stageImport(request, c);
      return core.call(mutation("stageImport", group, send), options);
    },
    commitImport: (request, options = {}) => {
      const group = core.knownGroupOfKeyspace(request.keyspace);
      const send: Send<api.CommitImportAnswer> = (s, c) => s.keyspaces.commitImport(request, c);
      return core.call(mutation("commitImport", group, send), options);
    },
    abortImport: (request, options = {}) => {
      const group = core.knownGroupOfKeyspace(request.keyspace);
      const send: Send<{ readonly header: api.Header }> = (s, c) =>
        s.keyspaces.abortImport(request, c);
      return core.call(mutation("abortImport", group, send), options);
    },
  };
}

export function clusterMethods(
  core: MethodCore,
  onStatus: (status: api.ClusterStatus) => void,
): ClientCluster {
  return {
    getStatus: async (_request = {}, options = {}) => {
      const status = await readStatus(core, undefined, options);
      onStatus(status);
      return status;
    },
  };
}

/** With a group, the answering server has caught up with it. Its leader is asked first. */
export function readStatus(
  core: MethodCore,
  group: GroupId | undefined,
  options: CallOptions,
): Promise<api.ClusterStatus> {
  const request = group === undefined ? {} : { linearizableGroup: group };
  const send: Send<api.ClusterStatus> = (s, c) => s.cluster.getStatus(request, c);
  return core.call(read("getStatus", send, { group, presentState: false }), options);
}

function pageRequest(input: Partial<api.PageRequest>): api.PageRequest {
  return { pageSize: input.pageSize ?? 0, pageToken: input.pageToken ?? "" };
}
