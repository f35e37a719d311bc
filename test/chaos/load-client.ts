/**
 * A client of the directory: it looks up, at every level of freshness, in batches, by lists and by
 * range id, through its library and at single servers, and asks for grants in every way there is.
 */

import type { Bytes } from "../../src/common/base/bytes.ts";
import type { Prng } from "../../src/common/base/prng.ts";
import type { ChannelFactory, ServerChannel } from "../../src/library/client/channel.ts";
import type { Client } from "../../src/library/client/client.ts";
import { processTimers } from "../../src/library/client/grpc/process-time.ts";
import type { Result } from "../../src/common/base/result.ts";
import type {
  Descriptor,
  GrantItem,
  Header,
  ListRangesAnswer,
  ReadOptions,
  Refusal,
} from "../../src/common/wire/api.ts";
import { askGrant } from "./history/ask-grant.ts";
import type { Operation } from "./history/judge.ts";
import { realClient } from "../kit/processes/clients.ts";
import { delay } from "../kit/processes/waiting.ts";
import { SHARD } from "../kit/virtual/cluster.ts";
import type { ReadSeen } from "./checks/judge.ts";
import type { RoundHistory } from "./checks/round-history.ts";

export interface LoadClientOptions {
  readonly name: string;
  /** Those who are there just now: to begin with, and to be asked one by one. */
  readonly presentEndpoints: () => readonly string[];
  readonly channels: ChannelFactory;
  readonly prng: Prng;
  readonly history: RoundHistory;
  readonly keyspace: string;
  /** One of each range. */
  readonly keys: readonly Bytes[];
  /** To grant ranges to. */
  readonly nodeIds: readonly string[];
}

type Method = ReadSeen["method"];
type Read = Omit<ReadSeen, "client" | "answer" | "startedAt" | "endedAt">;

const LINEARIZABLE: ReadOptions = { kind: "linearizable" };
const PAUSE_MS_MAX = 25;
/** An impatient client meets more unknown outcomes. */
const IMPATIENT_MS = 150;
const PATIENT_MS = 4_000;
const RESOLVE_MS = 8_000;
/** newRequestId takes the library's own deadline before that. */
const GRANT_MS: number = 5_000 + PATIENT_MS + RESOLVE_MS;
const DIRECT_MS = 1_000;
const PAGE_SIZE = 20;

export class LoadClient {
  readonly #options: LoadClientOptions;
  readonly #client: Client;
  /** Those that were asked directly, by endpoint. */
  readonly #servers = new Map<string, ServerChannel>();

  constructor(options: LoadClientOptions) {
    this.#options = options;
    const { channels, name, presentEndpoints } = options;
    this.#client = realClient(presentEndpoints(), name, channels, processTimers);
  }

  /** Until the signal, and then to the end of what is under way. */
  async run(signal: AbortSignal): Promise<void> {
    const { prng } = this.#options;
    while (!signal.aborted) {
      await this.#act();
      await delay(prng.nextFraction() * PAUSE_MS_MAX);
    }
    this.#client.close();
    for (const server of this.#servers.values()) server.close();
  }

  async #act(): Promise<void> {
    const { prng, keys, history } = this.#options;
    const key = prng.pick(keys);
    const kind = prng.nextInteger(0, 9);
    if (kind < 5 || history.isFull) {
      const descriptor = await this.#lookup(key);
      if (descriptor !== undefined && prng.chance(0.5)) await this.#grant(descriptor);
    } else if (kind < 7) {
      await this.#readDirectly(key);
    } else if (kind === 7) {
      await this.#readBatch(key);
    } else if (kind === 8) {
      await this.#readRange(key);
    } else {
      await this.#readPages();
    }
  }

  // ---- Reads

  async #lookup(key: Bytes): Promise<Descriptor | undefined> {
    const { directory } = this.#client;
    const request = { keyspace: this.#options.keyspace, key, read: LINEARIZABLE };
    const answer = await this.#read({ method: "lookup", request, isDirect: false }, (deadlineMs) =>
      directory.lookup(request, { deadlineMs }),
    );
    return answer?.route.descriptor;
  }

  async #readBatch(key: Bytes): Promise<void> {
    const { directory } = this.#client;
    const { keyspace, keys, prng } = this.#options;
    const request = {
      keyspace,
      keys: [key, ...keys.slice(0, 5)],
      read: someLevel(this.#seen, prng),
    };
    await this.#read({ method: "lookupBatch", request, isDirect: false }, (deadlineMs) =>
      directory.lookupBatch(request, { deadlineMs }),
    );
  }

  async #readRange(key: Bytes): Promise<void> {
    const descriptor = await this.#lookup(key);
    if (descriptor === undefined) return;
    const { directory } = this.#client;
    const { prng } = this.#options;
    const request = { rangeId: descriptor.rangeId, read: someLevel(this.#seen, prng) };
    await this.#read({ method: "getRange", request, isDirect: false }, (deadlineMs) =>
      directory.getRange(request, { deadlineMs }),
    );
  }

  /** All pages of a list are of one revision. */
  async #readPages(): Promise<void> {
    const { directory } = this.#client;
    const { keyspace, prng } = this.#options;
    const read = someLevel(this.#seen, prng);
    for (let pageToken = ""; ;) {
      const request = { keyspace, pageSize: PAGE_SIZE, pageToken, read };
      const page: ListRangesAnswer | undefined = await this.#read(
        { method: "listRanges", request, isDirect: false },
        (deadlineMs) => directory.listRanges(request, { deadlineMs }),
      );
      if (page === undefined || page.nextPageToken === "") return;
      pageToken = page.nextPageToken;
    }
  }

  /** What one server says by itself, whoever leads; its refusals are answers, too. */
  async #readDirectly(key: Bytes): Promise<void> {
    const { keyspace, presentEndpoints, prng } = this.#options;
    const server = this.#serverAt(prng.pick(presentEndpoints()));
    const request = { keyspace, key, read: someLevel(this.#seen, prng) };
    const startedAt = performance.now();
    const name = { client: this.#options.name, what: nameOf("lookup", request.read, true) };
    const end = this.#options.history.calls.begin({ ...name, deadlineMs: DIRECT_MS });
    const answer: Result<{ readonly header: Header }, Refusal> =
      await server.services.directory.lookup(request, { timeoutMs: DIRECT_MS });
    end(answer.ok ? "applied" : "notApplied");
    if (!answer.ok) return;
    const read = { method: "lookup", request, isDirect: true } as const;
    this.#note(read, startedAt, answer.value);
  }

  #serverAt(endpoint: string): ServerChannel {
    const server = this.#servers.get(endpoint) ?? this.#options.channels(endpoint);
    this.#servers.set(endpoint, server);
    return server;
  }

  async #read<Answer extends { readonly header: Header }>(
    read: Read,
    call: (deadlineMs: number) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    const { history, name: client, prng } = this.#options;
    const deadlineMs = prng.chance(0.3) ? IMPATIENT_MS : PATIENT_MS;
    const startedAt = performance.now();
    const what = nameOf(read.method, read.request.read, false);
    const answer = await history.calls.make({ client, what, deadlineMs }, () => call(deadlineMs));
    if (answer !== undefined) this.#note(read, startedAt, answer);
    return answer;
  }

  #note(read: Read, startedAt: number, answer: { readonly header: Header }): void {
    const { history, name: client } = this.#options;
    history.reads.push({ ...read, client, answer, startedAt, endedAt: performance.now() });
  }

  get #seen(): number | undefined {
    return this.#client.seenRevision(SHARD);
  }

  // ---- Grants

  async #grant({ rangeId, epoch, descriptorRevision }: Descriptor): Promise<void> {
    const { history, name, nodeIds, prng } = this.#options;
    const nodeId = prng.pick(nodeIds);
    const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
    const item: GrantItem = { rangeId, nodeId, incarnation: undefined, ...expected };
    const operation: Operation = {
      client: name,
      kind: "grant",
      startedAt: performance.now(),
      endedAt: Number.POSITIVE_INFINITY,
      rangeId,
      nodeId,
      ...expected,
      outcome: { kind: "unknown" },
    };
    const end = history.operations.begin(operation);
    const endCall = history.calls.begin({ client: name, what: "grant", deadlineMs: GRANT_MS });
    const how = { onlyUnowned: prng.chance(0.2), handOver: prng.chance(0.7) };
    const firstMs = (): number => (prng.chance(0.5) ? IMPATIENT_MS : PATIENT_MS);
    const client = this.#client;
    const outcome = await askGrant({
      client,
      group: SHARD,
      item,
      firstMs,
      resolveMs: RESOLVE_MS,
      ...how,
      onUnknown: () => history.calls.count("attempt at a grant", "unknown"),
      onResolved: () => history.calls.count("attempt at a grant, repeated", "applied"),
    });
    const isUnknown = outcome?.kind === "unknown";
    const isDone = outcome !== undefined && "revision" in outcome;
    if (isDone) history.grantedAtMs = performance.now();
    endCall(isUnknown ? "unknown" : isDone ? "applied" : "notApplied");
    const endedAt = isUnknown ? operation.endedAt : performance.now();
    end(outcome && { ...operation, endedAt, outcome });
  }
}

function someLevel(seen: number | undefined, prng: Prng): ReadOptions {
  const kind = prng.nextInteger(0, 2);
  if (kind === 0 && seen !== undefined) return { kind: "atLeast", revision: seen as never };
  return kind === 1 ? { kind: "local" } : LINEARIZABLE;
}

function nameOf(method: Method, { kind }: ReadOptions, isDirect: boolean): string {
  return `${method} ${kind}${isDirect ? " at one server" : ""}`;
}
