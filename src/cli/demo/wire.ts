/**
 * The demo's own gRPC service (proto/cadastre/demo/v1), served and called. What arrives is checked
 * before anything is done with it; refusals travel as the contract's signals.
 */

import {
  credentials,
  makeClientConstructor,
  type requestCallback,
  Server,
  ServerCredentials,
} from "@grpc/grpc-js";
import {
  callNode,
  CHANNEL_OPTIONS,
  processClock,
  processTimers,
} from "../../library/client/grpc/index.ts";
import {
  type Bytes,
  failed,
  ok,
  type Refusal,
  refusal,
  type Result,
  type Signal,
} from "../../library/client/index.ts";
import { unary } from "../../library/fence/grpc/index.ts";
import { type Epoch, type FenceToken, RequestQueue } from "../../library/fence/index.ts";
import type {
  Claim as WireClaim,
  Claim__Output,
  GetResponse__Output,
  KeyValueHandlers,
  ProtoGrpcType,
  PutResponse__Output,
} from "../../common/wire/generated/demo.ts";
import { plainService } from "../../common/wire/protobuf/plain.ts";
import type { PutAnswer, Write } from "./store.ts";

const KEY_BYTES_MAX = 4 * 1024;
const VALUE_BYTES_MAX = 64 * 1024;
const NO_BYTES = new Uint8Array(0);

const KeyValue = makeClientConstructor(
  plainService("cadastre.demo.v1.KeyValue"),
  "KeyValue",
) as unknown as ProtoGrpcType["cadastre"]["demo"]["v1"]["KeyValue"];

/** What a request goes by: the mapping of a client, or the fence token of a storage node. */
export interface Claim extends FenceToken {
  /** The storage node that the client means, or that asks. */
  readonly nodeId: string;
  readonly maxStalenessMs?: number | undefined;
  readonly hops?: number | undefined;
  readonly operationAgeMs?: number | undefined;
}

/** What a server of the service does. */
export interface KeyValueService {
  get(claim: Claim, key: Bytes): Promise<Result<Bytes | undefined, Refusal>>;
  put(claim: Claim, write: Write): Promise<Result<PutAnswer, Refusal>>;
}

/** Resolves when clients can connect; rejects when the address, host:port, is taken. */
export function serveKeyValue(service: KeyValueService, address: string): Promise<Server> {
  const queue = new RequestQueue({ clock: processClock, timers: processTimers });
  const queued = <Request, Answer>(serve: (request: Request) => Promise<Result<Answer, Refusal>>) =>
    unary<Request, Answer>((request, patience) => queue.run(() => serve(request), patience));
  const handlers: KeyValueHandlers = {
    Get: queued(async ({ claim, key }) => {
      const asked = readClaim(claim, key);
      if (!asked.ok) return asked;
      const found = await service.get(asked.value, key);
      if (!found.ok) return found;
      return ok({ found: found.value !== undefined, value: found.value ?? NO_BYTES });
    }),
    Put: queued(async ({ claim, key, operation, value }) => {
      const asked = readClaim(claim, key);
      if (!asked.ok) return asked;
      const sequence = Number(operation?.sequence);
      const clientId = operation?.clientId ?? "";
      if (!/^[\w.-]{1,64}$/.test(clientId)) return invalid("client_id", "is no name");
      if (!(sequence >= 1 && sequence < 2 ** 53)) return invalid("sequence", "is out of bounds");
      if (value.length > VALUE_BYTES_MAX) return invalid("value", "is too long");
      return service.put(asked.value, { operation: { clientId, sequence }, key, value });
    }),
  };
  const server = new Server();
  server.addService(KeyValue.service, handlers);
  return new Promise((resolve, reject) => {
    server.bindAsync(address, ServerCredentials.createInsecure(), (error) => {
      if (error === null) resolve(server);
      else reject(error);
    });
  });
}

function readClaim(claim: Claim__Output | null, key: Bytes): Result<Claim, Refusal> {
  const epoch = Number(claim?.epoch);
  if (claim === null || !Number.isSafeInteger(epoch)) return invalid("epoch", "is out of bounds");
  const floor = Number(claim.epochFloor);
  if (floor > epoch) return invalid("epoch_floor", "is above the epoch");
  if (key.length > KEY_BYTES_MAX) return invalid("key", "is too long");
  const { endKey, hops, keyspace, maxStalenessMs, nodeId, operationAgeMs, startKey } = claim;
  const span = { startKey, endKey: endKey.length === 0 ? undefined : endKey };
  const token = { keyspace, span, epoch: epoch as Epoch, epochFloor: floor as Epoch };
  return ok({ ...token, nodeId, maxStalenessMs, hops, operationAgeMs });
}

function invalid(field: string, problem: string): Result<never, Refusal> {
  return failed(refusal("INVALID", `${field} ${problem}; correct it`, { field }));
}

/** One server of the service, as it is called. Connects when first used, and repeats nothing. */
export class KeyValueStub {
  readonly #address: string;
  readonly #client: InstanceType<typeof KeyValue>;

  constructor(address: string) {
    this.#address = address;
    this.#client = new KeyValue(address, credentials.createInsecure(), CHANNEL_OPTIONS);
  }

  async get(
    claim: Claim,
    key: Bytes,
    timeoutMs: number,
  ): Promise<Result<Bytes | undefined, Signal>> {
    const request = { claim: claimToWire(claim), key };
    const call = { address: this.#address, mutates: false };
    const answer = await callNode(call, (done: requestCallback<GetResponse__Output>) =>
      this.#client.get(request, { deadline: Date.now() + timeoutMs }, done),
    );
    if (!answer.ok) return answer;
    return ok(answer.value.found ? answer.value.value : undefined);
  }

  async put(claim: Claim, write: Write, timeoutMs: number): Promise<Result<PutAnswer, Signal>> {
    const request = { claim: claimToWire(claim), ...write };
    const call = { address: this.#address, mutates: true };
    const answer = await callNode(call, (done: requestCallback<PutResponse__Output>) =>
      this.#client.put(request, { deadline: Date.now() + timeoutMs }, done),
    );
    if (!answer.ok) return answer;
    return ok({ epoch: Number(answer.value.epoch), replayed: answer.value.replayed });
  }

  close(): void {
    this.#client.close();
  }
}

function claimToWire(claim: Claim): WireClaim {
  const { epoch, epochFloor = 0, hops = 0, keyspace, maxStalenessMs = 0, nodeId, span } = claim;
  const { startKey, endKey = NO_BYTES } = span;
  return {
    keyspace,
    epoch,
    epochFloor,
    nodeId,
    startKey,
    endKey,
    maxStalenessMs,
    hops,
    operationAgeMs: claim.operationAgeMs ?? 0,
  };
}
