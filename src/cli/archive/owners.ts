/**
 * How an export or import reaches the owners of a keyspace: it looks a range up, gets a pass for
 * its owner, and starts over at the next owner if anything fails. Data never passes the servers.
 */

import { defined } from "../../common/base/assert.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { compareEndKeys, type Span, spansEqual } from "../../common/base/span.ts";
import { CoordinationError } from "../../library/client/errors.ts";
import { DELAYS, Retry } from "../../library/client/retry.ts";
import { linkAborts } from "../../library/client/wait.ts";
import type {
  ArchiveReply,
  Exported,
  ExportPage,
  ImportBatch,
} from "../../library/replication/archive/messages.ts";
import { exchange, expectReply } from "../../library/replication/exchange.ts";
import type { Reply } from "../../library/replication/messages.ts";
import { messageOf, type Peer } from "../../library/replication/ports.ts";
import type { Descriptor, KeyspaceRecord } from "../../common/wire/api.ts";
import { KEY_BYTES_MAX } from "../../common/wire/limits.ts";
import { type ArchiveContext, ArchiveError, checkRunning } from "./ports.ts";
import { usable } from "../../library/client/shards/keyspace-list.ts";

const LINEARIZABLE = { kind: "linearizable" } as const;
const LANES = 4;
const CALL_MS = 15_000;
/** Beside two leases, which a failover may take. */
const PATIENCE_MS = 30_000;
const SHOWN_BYTES = 64;
const MANUAL = ", and the keyspace's placement is manual";
const NO_NODE = ", so check that a node serves the keyspace";
/** An attempt at a large range may outlast the patience by itself. */
const ATTEMPTS_MIN = 5;

type Question =
  | Pick<ExportPage, "kind" | "span" | "readerId" | "cursor">
  | Pick<ImportBatch, "kind" | "span" | "entries">;

/** The keys of a span that lie in one range. */
export interface Piece {
  readonly range: Descriptor;
  readonly span: Span;
}

/** A failure that another attempt may not meet. */
class TransientError extends Error {
  override readonly name = "TransientError";
}

export class Owners {
  readonly #with: ArchiveContext;
  readonly #mayImport: boolean;
  /** By shard and node. */
  readonly #peers = new Map<string, Peer & { readonly renewAtMs: number }>();
  #keeperIds: readonly string[] | undefined;

  /** Throws for an import, unless the keyspace has local data. */
  constructor(context: ArchiveContext, { mayImport }: { readonly mayImport: boolean }) {
    const { dataKind, name } = context.keyspace;
    if (mayImport && dataKind !== "local") {
      const message = `keyspace ${name} has no local data, because its data is "${dataKind}"`;
      throw new ArchiveError("unsupported", message, "name a keyspace with `--data local`");
    }
    this.#with = context;
    this.#mayImport = mayImport;
  }

  /** Calls `work` for each range's share of the span, in key order, and again after a failure. */
  async each(span: Span, work: (piece: Piece) => Promise<void>): Promise<void> {
    for (let startKey: Bytes | undefined = span.startKey; startKey !== undefined;) {
      const done: Span = await this.#first({ startKey, endKey: span.endKey }, work);
      startKey = compareEndKeys(done.endKey, span.endKey) < 0 ? done.endKey : undefined;
    }
  }

  async *pages(piece: Piece, readerId: string): AsyncGenerator<Exported, void> {
    if (this.#with.keyspace.dataKind === "local") return yield* this.#pagesAt(piece, readerId);
    // The ranges have moved without their keys. A later page wins, so the owner's come last.
    const isOwner = (id: string): number => Number(id === piece.range.owner?.nodeId);
    this.#keeperIds ??= await this.#listKeepers(piece.range);
    for (const nodeId of this.#keeperIds.toSorted((a, b) => isOwner(a) - isOwner(b))) {
      for await (const page of this.#pagesAt(piece, readerId, nodeId))
        yield { ...page, entries: [], changed: [...page.entries, ...page.changed] };
    }
  }

  /** The nodes that may have keys of a keyspace that is not local, also those that are down. */
  async #listKeepers(range: Descriptor): Promise<string[]> {
    const { client, keyspace, stopped: signal } = this.#with;
    const ids: string[] = [];
    let [pageToken, hasMover] = ["", false];
    do {
      const page = await client.directory.listNodes({ pageToken }, { signal });
      for (const { keyspaces = [], nodeId, sessionOpen } of page.nodes) {
        if (keyspaces.length > 0 && !keyspaces.includes(keyspace.name)) continue;
        const isKeeper = sessionOpen && (await this.#issuePass(range, nodeId)).address !== "";
        hasMover ||= isKeeper;
        if (isKeeper || !sessionOpen) ids.push(nodeId);
      }
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    if (hasMover) return ids;
    const message =
      `keyspace ${keyspace.name} has no local data, because its data is "${keyspace.dataKind}", ` +
      "and none of its running nodes has a mover";
    throw new ArchiveError("unsupported", message, "name a keyspace with `--data local`");
  }

  async *#pagesAt(
    { range, span }: Piece,
    readerId: string,
    nodeId?: string,
  ): AsyncGenerator<Exported, void> {
    let cursor: string | undefined;
    do {
      const reply = await this.ask(range, { kind: "exportPage", span, readerId, cursor }, nodeId);
      const page = expectReply("exported", reply);
      yield page;
      ({ cursor } = page);
    } while (cursor !== undefined);
  }

  /** A second try, with a new pass, saves the work on a range from a passing fault. */
  async ask(range: Descriptor, question: Question, nodeId?: string): Promise<Reply> {
    try {
      return await this.#askOnce(range, question, nodeId);
    } catch (error) {
      if (!(error instanceof TransientError)) throw error;
      const now = await this.#lookUp(question.span.startKey);
      if (now.epoch !== range.epoch || !spansEqual(now.span, range.span)) throw error;
      // The first failure is the cause, and may have ended the export at the node.
      return await this.#askOnce(now, question, nodeId).catch((second: unknown) => {
        throw second instanceof TransientError ? error : second;
      });
    }
  }

  /** The keyspace's name may have passed to another one. Returns its present record. */
  async checkKeyspace(): Promise<KeyspaceRecord> {
    const { client, keyspace, stopped: signal } = this.#with;
    let pageToken = "";
    do {
      const page = await client.keyspaces.listKeyspaces(
        { pageToken, skipCounts: true },
        { signal },
      );
      const found = page.keyspaces.find(({ keyspaceId }) => keyspaceId === keyspace.keyspaceId);
      if (found !== undefined && !found.deleting) return usable(found);
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    const message = `keyspace ${keyspace.name} was deleted meanwhile`;
    throw new ArchiveError("mismatch", message, "check with `cadastre keyspace list`");
  }

  async #first(wanted: Span, work: (piece: Piece) => Promise<void>): Promise<Span> {
    const { clock, keyspace, onRetry, spanText, stopped, timers } = this.#with;
    const retry = new Retry(DELAYS.directory, { timers }, stopped);
    let giveUpAtMs: number | undefined;
    let span = wanted;
    for (let attempt = 1; ; attempt++) {
      try {
        if (attempt > 1) await this.checkKeyspace();
        const range = await this.#lookUp(wanted.startKey);
        const isCut = compareEndKeys(range.span.endKey, wanted.endKey) < 0;
        span = isCut ? { ...wanted, endKey: range.span.endKey } : wanted;
        await work({ range, span });
        return span;
      } catch (error) {
        checkRunning(stopped);
        const mayPass = error instanceof CoordinationError && error.retry !== "never";
        if (!(error instanceof TransientError) && !mayPass) throw error;
        const why = `the keys ${spanText(shortened(span))} are not available: ${error.message}`;
        giveUpAtMs ??= clock.nowMs() + PATIENCE_MS + 2 * keyspace.leaseDurationMs;
        if (attempt >= ATTEMPTS_MIN && clock.nowMs() >= giveUpAtMs) {
          throw new ArchiveError("unavailable", why, remedyOf(error));
        }
        onRetry(why);
      }
      await retry.wait();
    }
  }

  /** A lookup would refuse a stored key of a hash keyspace, which is more than a position. */
  async #lookUp(key: Bytes): Promise<Descriptor> {
    const { client, keyspace, stopped: signal } = this.#with;
    // No boundary is longer, so the shortened key lies in the same range.
    const span = { startKey: key.subarray(0, KEY_BYTES_MAX), endKey: undefined };
    const request = { keyspace: keyspace.name, span, pageSize: 1, read: LINEARIZABLE };
    const { ranges } = await client.directory.listRanges(request, { signal });
    return defined(ranges[0], "ranges tile the keyspace").descriptor;
  }

  async #askOnce(
    range: Descriptor,
    question: Question,
    nodeId = range.owner?.nodeId,
  ): Promise<Reply> {
    const { epoch, group, keyspace, rangeId } = range;
    if (nodeId === undefined) {
      const isManual = this.#with.keyspace.placement === "manual";
      throw new TransientError(`range ${rangeId} has no owner${isManual ? MANUAL : NO_NODE}`);
    }
    const name = `${group}/${nodeId}`;
    const known = this.#peers.get(name);
    const isFresh = known !== undefined && known.renewAtMs > this.#with.clock.nowMs();
    const peer = isFresh ? known : await this.#getPass(range, nodeId);
    this.#peers.set(name, peer);
    const request = { ...question, pass: peer.pass ?? "", keyspace, epoch };
    const reply = await exchange(this.#with, peer, request, CALL_MS).catch((error: unknown) => {
      this.#peers.delete(name);
      throw new TransientError(`node ${nodeId} at ${messageOf(error)}`);
    });
    if (reply.kind === "impossible") throw this.#toError(reply, nodeId, question.span);
    return reply;
  }

  #issuePass(
    { group, keyspace }: Descriptor,
    nodeId: string,
  ): ReturnType<ArchiveContext["client"]["cluster"]["issueDataPass"]> {
    const { client, stopped: signal } = this.#with;
    const request = { group, nodeId, keyspace, mayImport: this.#mayImport, knowsState: true };
    return client.cluster.issueDataPass(request, { signal });
  }

  async #getPass(
    range: Descriptor,
    nodeId: string,
  ): Promise<Peer & { readonly renewAtMs: number }> {
    const { clock } = this.#with;
    const { address, pass, validMs } = await this.#issuePass(range, nodeId);
    if (address === "")
      throw new TransientError(`node ${nodeId} is down, or has joined without a mover`);
    return { nodeId, address, pass, renewAtMs: clock.nowMs() + validMs / 2 };
  }

  #toError(
    { cause }: Extract<ArchiveReply, { kind: "impossible" }>,
    nodeId: string,
    span: Span,
  ): ArchiveError {
    if (cause === "notEmpty") return notEmpty(this.#with, span);
    const message = `the store of node ${nodeId} replicates by itself, and shows Cadastre no data`;
    return new ArchiveError("unsupported", message, "use that store's own backups");
  }
}

function remedyOf({ message }: Error): string {
  return message.endsWith(MANUAL)
    ? "grant its ranges, or run `cadastre keyspace update` with --placement auto"
    : "resolve what `cadastre status` shows, and then run it again";
}

/** A batch's span is made of users' keys, which may be long. */
function shortened({ endKey, startKey }: Span): Span {
  return { startKey: startKey.subarray(0, SHOWN_BYTES), endKey: endKey?.subarray(0, SHOWN_BYTES) };
}

export function notEmpty({ keyspace, spanText }: ArchiveContext, span: Span): ArchiveError {
  const message =
    `keyspace ${keyspace.name} is not empty: among the keys ${spanText(shortened(span))}, ` +
    "it has an entry that is not in this export";
  return new ArchiveError("notEmpty", message, "import into a new keyspace that nobody writes yet");
}

/**
 * Works on a few items at a time. The first failure stops the other lanes through their context,
 * and is thrown when they have ended.
 */
export async function inLanes<Item>(
  context: ArchiveContext,
  items: readonly Item[],
  openLane: (context: ArchiveContext, lane: number) => (item: Item) => Promise<void>,
): Promise<void> {
  const linked = linkAborts(context.stopped);
  const queue = items.values();
  const failures: unknown[] = [];
  const run = async (lane: number): Promise<void> => {
    try {
      const work = openLane({ ...context, stopped: linked.signal }, lane);
      for (const item of queue) {
        checkRunning(linked.signal);
        await work(item);
      }
    } catch (error) {
      failures.push(error);
      linked.abort();
    }
  };
  await Promise.all(Array.from({ length: LANES }, (_, lane) => run(lane)));
  linked.release();
  if (failures.length > 0) throw failures[0];
}
