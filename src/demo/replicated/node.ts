/**
 * A node of a replicated, sharded key-value store. It has two handlers and a store. Routing,
 * fencing, moves, replication and failover all come from `join`.
 */

import path from "node:path";
import {
  type Cadastre,
  type ForwardTarget,
  type JoinOptions,
  namespaceOf,
  ok,
  receiptOf,
  Rejection,
  type RequestContext,
  type StorageNode,
} from "../../index.ts";
import { type NodeStub, NodeStubs } from "../client.ts";
import { FencedTable } from "../fenced-table.ts";
import type { PutAnswer, Write } from "../store.ts";
import { type Claim, type KeyValueService, serveKeyValue } from "../wire.ts";
import { LevelStore } from "./level-store.ts";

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
  // The table keeps the fencing high-water marks, in the same database as the values.
  const table = await FencedTable.open(path.join(options.dataDir, "values"));
  const peers = new NodeStubs();
  let node: StorageNode | undefined;
  try {
    const mover = await LevelStore.open(table.db);
    node = await cadastre.join({ maxInFlight: IN_FLIGHT_MAX, ...options, mover, epochs: table });
    const joined = node;
    const server = await serveKeyValue(serviceOf(node, mover, table, peers), options.address);
    const close = async (): Promise<void> => {
      await joined.leave();
      await new Promise((resolve) => server.tryShutdown(resolve));
      peers.close();
      await table.close();
    };
    return { node, close };
  } catch (error) {
    await node?.leave({ timeoutMs: 1 });
    await table.close();
    throw error;
  }
}

function serviceOf(
  node: StorageNode,
  store: LevelStore,
  table: FencedTable,
  peers: NodeStubs,
): KeyValueService {
  const checkOrder = orderOfWrites();
  const put = async (context: RequestContext, write: Write): Promise<PutAnswer> => {
    // The table knows the last write of each client from before this store had receipts.
    const earlier = await table.earlierAnswer(write.operation);
    if (earlier?.ok === false) throw new Rejection(earlier.error.reason, earlier.error.message);
    if (earlier !== undefined) return earlier.value;
    checkOrder(write);
    const answer = { epoch: context.fenceToken.epoch, replayed: false };
    const receipt = receiptOf(context, answer);
    const entries = [{ key: write.key, value: write.value }];
    await store.write({ namespace: namespaceOf(context), entries, receipt });
    return answer;
  };
  // Clients of this service put a key's hash in front of it themselves, hence `isPosition`.
  return {
    get: (claim, key) =>
      node.run({ ...claim, key }, (context) => store.get(namespaceOf(context), key), {
        isPosition: true,
        readOnly: true,
        forward: (to) => peers.at(to.address).get(onward(claim, to), key, to.timeoutMs),
      }),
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
      const result = await node.run(request, handler, { isPosition: true, forward });
      return result.ok && isRepeat ? ok({ ...result.value, replayed: true }) : result;
    },
  };
}

function onward(claim: Claim, { claim: { hops }, epoch, nodeId }: ForwardTarget): Claim {
  return { ...claim, epoch, nodeId, hops, maxStalenessMs: 0 };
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
