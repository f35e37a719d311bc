/**
 * A node's part in `cadastre data export` and `cadastre data import`. Each request takes the way of
 * an application's: it is admitted by the guard, waits for the range's members, and is answered
 * only if the lease has held. The exception is a stranded copy.
 */

import type { Epoch, GroupId } from "../../../common/base/brands.ts";
import { bytesEqual, bytesToHex, compareBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { spanContains, spanCovers } from "../../../common/base/span.ts";
import type { DataPassTerms, Descriptor, KeyspaceRecord } from "../../../common/wire/api.ts";
import type { Admission } from "../../fence/guard/admission.ts";
import type { Seat } from "../../fence/seat.ts";
import type { Handlers } from "../handlers.ts";
import type { ReplicationParticipant } from "../owner/participant.ts";
import type { ReplicatedRange } from "../owner/replicated-range.ts";
import type { MoverContext } from "../ports.ts";
import { PAGE_BYTES, pagesOf, remainingKey } from "../store/reading.ts";
import type { Tail } from "../store/tail.ts";
import { importChange } from "./imported-entries.ts";
import type {
  ArchiveReply,
  ArchiveRequest,
  Exported,
  ExportPage,
  ImportBatch,
} from "./messages.ts";
import { SpanExport } from "./span-export.ts";
import { namespaceOf, type RangeMover } from "../range-mover.ts";

const FORM = /^(\d{1,9})\.[0-9a-f]{48}$/;
/** Anybody who reaches the port can cause a check. */
const CHECKS_MAX = 16;

const READERS_MAX = 8;
const READER_IDLE_MS = 30_000;

export interface ArchiveParts extends MoverContext {
  readonly seat: Seat;
  readonly handlers: Handlers;
  readonly owned: Pick<ReplicationParticipant, "get">;
  readonly rememberImport: (range: Descriptor) => Promise<void>;
  readonly keyspaces: {
    get(name: string): KeyspaceRecord | undefined;
    refresh(name: string): void;
    whenFresh(): Promise<void>;
  };
}

interface Reader {
  readonly export: SpanExport;
  /** The cursor that asks for the next page. undefined: none may be asked for now. */
  cursor?: string | undefined;
  /** A repeat gets the same answer, so that a lost reply does not start the range over. */
  last?: { readonly cursor: string | undefined; readonly reply: Promise<Exported> };
  cancelExpiry?: () => void;
}

export class ArchiveService {
  readonly passes: Passes;
  readonly #with: ArchiveParts;
  readonly #readers = new Map<string, Reader>();
  #lastWrite: Promise<unknown> = Promise.resolve();
  #idCount = 0;

  constructor(parts: ArchiveParts) {
    this.#with = parts;
    this.passes = new Passes(parts);
    parts.stopped.addEventListener("abort", () => {
      for (const readerId of this.#readers.keys()) this.#end(readerId);
    });
  }

  /** Throws to refuse the request for now. */
  async serve(request: ArchiveRequest): Promise<ArchiveReply> {
    const { keyspace, kind, pass, span } = request;
    const { owned, seat, tail } = this.#with;
    const terms = await this.passes.termsOf(pass);
    if (terms.keyspace !== keyspace || (kind === "importBatch" && !terms.mayImport)) {
      throw new Error("the pass does not allow this request");
    }
    if (tail === undefined) return { kind: "impossible", cause: "selfReplicating" };
    if (request.kind === "exportPage" && !(await this.#mayBeLocal(keyspace)))
      return strandedPage(this.#with, tail.store, request);
    // An import looks at every range again after it has set its mark, so all owners learn of it.
    const isLooking =
      request.kind === "exportPage" && request.cursor === undefined && terms.mayImport;
    const isMarked = this.#with.keyspaces.get(keyspace)?.isImporting === true;
    if ((isLooking || kind === "importBatch") && !isMarked) await this.#reread(keyspace);
    const epoch = request.epoch as Epoch;
    const key = span.startKey;
    const admitted = seat.guard({ keyspace, key, epoch, isGated: true, isCounted: true });
    if (!admitted.ok) throw new Error(admitted.error.message);
    const admission = admitted.value;
    try {
      const replicated = owned.get(admission.descriptor.rangeId);
      if (replicated === undefined || !spanCovers(replicated.span, span)) {
        throw new Error("the range has other bounds here");
      }
      checkReady(replicated, admission, kind === "importBatch");
      const reply =
        kind === "exportPage"
          ? await this.#exportPage(tail, replicated, request)
          : await this.#importBatch(tail, replicated, admission, request);
      checkHeld(admission);
      return reply;
    } finally {
      admission.finish();
    }
  }

  async #mayBeLocal(name: string): Promise<boolean> {
    const { keyspaces } = this.#with;
    if (keyspaces.get(name)?.dataKind === "local") return true;
    await this.#reread(name);
    return (keyspaces.get(name)?.dataKind ?? "local") === "local";
  }

  /** The node runs alarms and requests until its own copy of the record has the import's mark. */
  #mayImport(name: string): boolean {
    return this.#with.keyspaces.get(name)?.isImporting === true;
  }

  #reread(name: string): Promise<void> {
    this.#with.keyspaces.refresh(name);
    return this.#with.keyspaces.whenFresh();
  }

  #exportPage(tail: Tail, replicated: ReplicatedRange, request: ExportPage): Promise<Exported> {
    const { cursor, readerId, span } = request;
    if (cursor === undefined) {
      this.#end(readerId);
      if (this.#readers.size >= READERS_MAX) {
        throw new Error(`the node serves ${READERS_MAX} exports of ranges already`);
      }
      this.#readers.set(readerId, { export: new SpanExport(tail, replicated, span) });
    }
    const reader = this.#readers.get(readerId);
    if (reader?.export.replicated !== replicated)
      throw new Error("the export of the range has ended");
    if (reader.last !== undefined && reader.last.cursor === cursor) return reader.last.reply;
    if (reader.cursor !== cursor) throw new Error("the request is out of order");
    reader.cursor = undefined;
    reader.cancelExpiry?.();
    reader.cancelExpiry = this.#with.timers.after(READER_IDLE_MS, () => this.#end(readerId));
    reader.last = { cursor, reply: this.#step(readerId, reader) };
    return reader.last.reply;
  }

  async #step(readerId: string, reader: Reader): Promise<Exported> {
    try {
      const { changed, entries, isLast } = await reader.export.step();
      reader.cursor = isLast ? undefined : this.#newId();
      return { kind: "exported", entries, changed, cursor: reader.cursor };
    } finally {
      const isOver = reader.cursor === undefined && this.#readers.get(readerId) === reader;
      if (isOver) this.#end(readerId);
    }
  }

  #end(readerId: string): void {
    const reader = this.#readers.get(readerId);
    reader?.export.end();
    reader?.cancelExpiry?.();
    this.#readers.delete(readerId);
  }

  /** Writes only what is absent, so a batch can be repeated, and never replaces a value. */
  async #importBatch(
    { store }: Tail,
    replicated: ReplicatedRange,
    admission: Admission,
    { entries, keyspace, span }: ImportBatch,
  ): Promise<ArchiveReply> {
    const { namespace } = replicated.range;
    if (!entries.every(({ key }) => spanContains(span, key))) {
      throw new Error("the batch has a key outside its span");
    }
    await this.#with.rememberImport(admission.descriptor);
    const write = async (): Promise<ArchiveReply | undefined> => {
      const absent = new Map(entries.map((entry) => [bytesToHex(entry.key), entry]));
      for await (const page of pagesOf(store, { namespace, span })) {
        for (const { key, value = EMPTY_BYTES } of page) {
          const wanted = absent.get(bytesToHex(key))?.value;
          if (wanted === undefined || !bytesEqual(wanted, value)) {
            return { kind: "impossible", cause: "notEmpty" };
          }
          absent.delete(bytesToHex(key));
        }
      }
      checkReady(replicated, admission, true);
      if (!this.#mayImport(keyspace)) {
        throw new Error(`keyspace ${keyspace} is not marked as being imported`);
      }
      const changes = [...absent.values()].map((one) =>
        importChange(namespace, one, this.#newId()),
      );
      if (changes.length > 0) await store.apply(changes);
      return undefined;
    };
    // One at a time, so that a batch does not push another out of a short log before it is read.
    const handler = { ranges: [replicated.range], isWrite: true, receiptId: undefined };
    const writing = this.#lastWrite.then(() => this.#with.handlers.run(handler, write));
    this.#lastWrite = writing.catch(() => {});
    const refusal = await writing;
    if (!(await replicated.replicate(refusal === undefined))) {
      throw new Error("the range's replicas have not confirmed the write");
    }
    return refusal ?? { kind: "imported" };
  }

  #newId(): string {
    return `${this.#with.owner.incarnation}.${++this.#idCount}`;
  }
}

function checkReady(replicated: ReplicatedRange, admission: Admission, isWrite: boolean): void {
  checkHeld(admission);
  const obstacle = replicated.obstacle(isWrite);
  if (obstacle !== undefined) throw new Error(`the range ${obstacle}`);
  if (!replicated.admits(isWrite)) throw new Error("the range is being prepared or split");
}

function checkHeld(admission: Admission): void {
  const held = admission.assertStillHeld();
  if (!held.ok) throw new Error(held.error.message);
}

// A node's part in the export of a keyspace that is not `local`. Its ranges have moved without
// their keys, so every node shows what it has, whether or not it owns the range. The ready store
// takes no write there, so the pages need no lease and no reader's state.

async function strandedPage(
  { client, stopped: signal }: Pick<MoverContext, "client" | "stopped">,
  store: RangeMover,
  { cursor, keyspace, span }: ExportPage,
): Promise<Exported> {
  const { ranges } = await client.directory.listRanges({ keyspace, pageSize: 1 }, { signal });
  const namespace = namespaceOf({ keyspace, epochFloor: ranges[0]?.epochFloor });
  const startKey = cursor === undefined ? span.startKey : Buffer.from(cursor, "hex");
  if (compareBytes(startKey, span.startKey) < 0) throw new Error("the cursor is not of this span");
  const page = await store.snapshot({ namespace, span: { ...span, startKey } }, PAGE_BYTES);
  const nextKey = remainingKey(page.nextKey, span);
  const next = nextKey && bytesToHex(nextKey);
  return { kind: "exported", entries: page.entries, changed: [], cursor: next };
}

// A node's check of the passes that come with exports and imports (decision 0070). It asks the
// cluster about each pass once, and believes the answer for as long as the pass was valid then.

class Passes {
  readonly #with: Pick<MoverContext, "client" | "clock" | "owner" | "stopped">;
  readonly #valid = new Map<string, DataPassTerms & { readonly untilMs: number }>();
  #checkCount = 0;

  constructor(context: Pick<MoverContext, "client" | "clock" | "owner" | "stopped">) {
    this.#with = context;
  }

  /** Throws unless the cluster has given the pass to an admin, for this node. */
  async termsOf(pass: string): Promise<DataPassTerms> {
    const { client, clock, owner, stopped: signal } = this.#with;
    const askedAtMs = clock.nowMs();
    for (const [one, { untilMs }] of this.#valid) if (untilMs <= askedAtMs) this.#valid.delete(one);
    const known = this.#valid.get(pass);
    if (known !== undefined) return known;
    const group = FORM.exec(pass)?.[1];
    if (group === undefined) throw new Error("the request has no pass, which only an admin gets");
    if (this.#checkCount >= CHECKS_MAX) throw new Error("too many passes are being checked");
    this.#checkCount++;
    try {
      const request = { group: Number(group) as GroupId, nodeId: owner.nodeId, pass };
      const answer = await client.cluster.checkDataPass(request, { signal });
      this.#valid.set(pass, { ...answer, untilMs: askedAtMs + answer.validMs });
      return answer;
    } finally {
      this.#checkCount--;
    }
  }
}
