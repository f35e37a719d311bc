/**
 * A storage node that serves the key ranges that Cadastre grants it, and stops by itself when it
 * may not any more. Its values are in a shared store, and it uses `cadastre/fence` directly. The
 * whole of the contract is in {@link GuardedStore}.
 */

import { processTimers } from "../../library/client/grpc/index.ts";
import { type Bytes, type Client, type Refusal, type Result } from "../../library/client/index.ts";
import {
  type FenceToken,
  freshNonce,
  openNodeData,
  OwnerClock,
  type Seat,
  type SeatOptions,
  takeSeat,
} from "../../library/fence/index.ts";
import { SharedStore } from "./shared-store.ts";
import type { PutAnswer, Store, Write } from "./store.ts";
import { type Claim, type KeyValueService, serveKeyValue } from "./wire.ts";

type StartOptions = Pick<SeatOptions, "wait" | "onWait" | "signal" | "registerDeadlineMs">;

export interface NodeOptions extends StartOptions {
  readonly directory: Client;
  readonly nodeId: string;
  /** Holds the node's identity and its memory of epochs. */
  readonly dataDir: string;
  /** host:port, where this process listens and clients find it. */
  readonly address: string;
  /** host:port of the store that nodes share. */
  readonly storeAddress: string;
  /** The keyspaces that automatic placement may give it ranges of. */
  readonly keyspaces: readonly string[] | "all";
  readonly zone?: string | undefined;
}

/** A storage node at work. */
export interface RunningNode {
  /** Its events say what happens to the node's ranges. */
  readonly seat: Seat;
  /** Ends what was admitted, and gives the ranges up, so that nobody waits for leases to end. */
  close(): Promise<void>;
}

/** Registers the node, and serves what it is granted. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const { address, dataDir, directory, nodeId, storeAddress } = options;
  const data = await openNodeData(dataDir);
  const store = new SharedStore(storeAddress, nodeId);
  const seat = await takeSeat({
    reportLoad: true,
    client: directory,
    nodeId,
    addresses: [address],
    keyspaces: options.keyspaces,
    zone: options.zone,
    dataUuid: data.dataUuid,
    start: data.start,
    voidProof: () => data.voidProof(),
    clock: new OwnerClock(),
    timers: processTimers,
    freshNonce,
    epochs: data,
    registerDeadlineMs: options.registerDeadlineMs,
    wait: options.wait,
    onWait: options.onWait,
    signal: options.signal,
  }).catch(async (error: unknown) => {
    await store.close();
    await data.close();
    throw error;
  });
  const service = new GuardedStore(seat, store);
  const server = await serveKeyValue(service, address).catch(async (error: unknown) => {
    await seat.close({ release: true });
    throw error;
  });
  const drain = (): Promise<void> =>
    new Promise((resolve) => {
      server.tryShutdown(() => resolve());
    });
  return {
    seat,
    close: async () => {
      await seat.leave();
      await drain();
      await store.close();
      await data.close();
    },
  };
}

/** What stands between a request and the values. */
class GuardedStore implements KeyValueService {
  readonly #seat: Seat;
  readonly #store: Store;

  constructor(seat: Seat, store: Store) {
    this.#seat = seat;
    this.#store = store;
  }

  get(claim: Claim, key: Bytes): Promise<Result<Bytes | undefined, Refusal>> {
    return this.#guarded(claim, key, (token) => this.#store.get(token, key));
  }

  put(claim: Claim, write: Write): Promise<Result<PutAnswer, Refusal>> {
    return this.#guarded(claim, write.key, (token) => this.#store.put(token, write));
  }

  async #guarded<Answer>(
    { epoch, keyspace, nodeId }: Claim,
    key: Bytes,
    run: (token: FenceToken) => Promise<Result<Answer, Refusal>>,
  ): Promise<Result<Answer, Refusal>> {
    // 1. Admitted: this node owns the key now, under the epoch that the client knows.
    const admission = this.#seat.guard({ keyspace, key, epoch, nodeId });
    if (!admission.ok) return admission;
    try {
      // 2. Carried out, with a token by which the store refuses an owner of the past.
      const answer = await run(admission.value.fenceToken());
      if (!answer.ok) return answer;
      // 3. Still held: if not, another owner may have changed the key, and nobody may be told yes.
      const held = admission.value.assertStillHeld();
      return held.ok ? answer : held;
    } finally {
      admission.value.finish();
    }
  }
}
