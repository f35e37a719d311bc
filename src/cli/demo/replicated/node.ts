/**
 * A node of a replicated, sharded key-value store. It has two handlers and a store. Routing,
 * fencing, moves, replication and failover all come from `join`.
 */

import path from "node:path";
import { failed, type Refusal, refusal, type Result } from "../../../library/client/index.ts";
import {
  type Cadastre,
  type ForwardTarget,
  type JoinOptions,
  ok,
  Rejection,
  type RequestContext,
  type StorageNode,
} from "../../../index.ts";
import { type LevelStore, openLevelStore } from "../../../library/level/index.ts";
import { type NodeStub, NodeStubs } from "../client.ts";
import { type EarlierAnswers, readEarlierAnswers } from "../fenced-table.ts";
import type { PutAnswer, Write } from "../store.ts";
import { type Claim, type KeyValueService, serveKeyValue } from "../wire.ts";

/** More are refused at once: an owner that only queues them looks dead to its clients. */
const IN_FLIGHT_MAX = 128;
const CLIENTS_MAX = 100_000;

export interface ReplicatedNode {
  readonly node: StorageNode;
  /** Hands the ranges over and closes the store. */
  close(): Promise<void>;
}

/** Resolves when the node listens. */
export async function startReplicatedNode(
  cadastre: Cadastre,
  options: JoinOptions & { readonly dataDir: string },
): Promise<ReplicatedNode> {
  const folder = path.join(options.dataDir, "values");
  // Version 0.1.0 had no receipts, and kept the last write of each client instead.
  const earlierAnswers = await readEarlierAnswers(folder);
  const store = await openLevelStore(folder);
  const peers = new NodeStubs();
  let node: StorageNode | undefined;
  try {
    node = await cadastre.join({
      maxInFlight: IN_FLIGHT_MAX,
      ...options,
      mover: store,
      epochs: store.epochs,
    });
    const joined = node;
    const service = serviceOf(node, store, earlierAnswers, peers);
    const server = await serveKeyValue(service, options.address);
    const close = async (): Promise<void> => {
      await joined.leave();
      await new Promise((resolve) => server.tryShutdown(resolve));
      peers.close();
      await store.close();
    };
    return { node, close };
  } catch (error) {
    await node?.leave({ timeoutMs: 1 });
    await store.close();
    throw error;
  }
}

function serviceOf(
  node: StorageNode,
  store: LevelStore,
  earlierAnswers: EarlierAnswers,
  peers: NodeStubs,
): KeyValueService {
  const checkOrder = orderOfWrites();
  const put = async (context: RequestContext, write: Write): Promise<PutAnswer> => {
    const earlier = earlierAnswers(write.operation);
    if (earlier?.ok === false) throw new Rejection(earlier.error.reason, earlier.error.message);
    if (earlier !== undefined) return earlier.value;
    checkOrder(write);
    const result = { epoch: context.fenceToken.epoch, replayed: false };
    return store.put(context, write.value, { result });
  };
  // `run` rethrows unexpected errors, such as a failed read. They must not end the process.
  const internal = (error: unknown): Result<never, Refusal> => {
    node.emit("warning", error instanceof Error ? error : new Error(String(error)));
    return failed(refusal("INTERNAL", "the store failed; see the storage node's log"));
  };
  // Clients of this service put a key's hash in front of it themselves, hence `isPosition`.
  return {
    get: (claim, key) =>
      node
        .run({ ...claim, key }, (context) => store.get(context), {
          isPosition: true,
          readOnly: true,
          forward: (to) => peers.at(to.address).get(onward(claim, to), key, to.timeoutMs),
        })
        .catch(internal),
    put: async (claim, write) => {
      // A repeat is answered from its receipt, and reaches neither function.
      let isRepeat = true;
      const handler = (context: RequestContext): Promise<PutAnswer> => {
        isRepeat = false;
        return put(context, write);
      };
      const forward = (to: ForwardTarget): ReturnType<NodeStub["put"]> => {
        isRepeat = false;
        return peers.at(to.address).put(onward(claim, to), write, to.timeoutMs);
      };
      const request = { ...claim, key: write.key, operationId: write.operation };
      const result = await node
        .run(request, handler, { isPosition: true, forward })
        .catch(internal);
      return result.ok && isRepeat ? ok({ ...result.value, replayed: true }) : result;
    },
  };
}

function onward(
  claim: Claim,
  { claim: { hops, operationAgeMs }, epoch, nodeId }: ForwardTarget,
): Claim {
  return { ...claim, epoch, nodeId, hops, operationAgeMs, maxStalenessMs: 0 };
}

/** Rejects a delayed write whose client has since sent a later one to this process. */
function orderOfWrites(): (write: Write) => void {
  const latest = new Map<string, number>();
  return ({ operation: { clientId, sequence } }) => {
    if (sequence < (latest.get(clientId) ?? 0)) {
      throw new Rejection("EXPIRED_ID", "its client has since sent later writes; read the value");
    }
    if (latest.size >= CLIENTS_MAX) latest.clear();
    latest.set(clientId, sequence);
  };
}
