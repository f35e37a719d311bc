/**
 * The memory of answered requests. It keeps each client's answers from its mark on (the largest
 * "acknowledged below" that it has sent) as long as the floor has not passed them, and nothing is
 * forgotten earlier: when it is full, new requests are refused.
 *
 * A client is known as long as an answer of it is kept. When its last one is forgotten, its mark
 * may be, too: whatever was below the mark was made from an older revision than that answer's own,
 * so it is below the floor.
 *
 * Every mutation passes through here, so adding and dropping an answer take constant time as long
 * as a client's requests come in order.
 */

import type { LogTimeMs, Revision } from "../../../../common/base/brands.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { type Milestone, RequestFloor, type StoredFloor } from "./request-floor.ts";
import type { RequestId, RequestRefusal, StoredAnswer, StoredMemory } from "./request-ids.ts";

/** What the table says of a request before it runs. */
export type RequestVerdict<Answer> =
  | { readonly kind: "new" }
  | { readonly kind: "repeated"; readonly answer: Answer; readonly revision: Revision }
  | { readonly kind: "refused"; readonly reason: RequestRefusal };

/** What a memory holds at most. One answer may go over the bytes: its size shows afterwards. */
export interface MemoryBounds {
  readonly answersMax: number;
  readonly answerBytesMax: number;
}

/**
 * Clients that acknowledge have a few answers here each. A hundred thousand is what clients of one
 * request each may leave behind in ten minutes at 160 a second, or what one client's stuck call
 * holds up in ten seconds at the rate of a whole group; about 60 MB.
 */
export const MEMORY_BOUNDS: MemoryBounds = {
  answersMax: 100_000,
  answerBytesMax: 64 * 1024 * 1024,
};

/** Forgotten with one entry: more than one command adds, and too few to be felt. */
const FORGET_MAX = 32;

interface Client<Answer> {
  readonly clientId: string;
  mark: number;
  /** By sequence. */
  readonly answers: Kept<Answer>[];
}

/** An answer, linked to its neighbours in the order in which they were given. */
interface Kept<Answer> extends StoredAnswer<Answer> {
  readonly client: Client<Answer>;
  readonly bytes: number;
  older: Kept<Answer> | undefined;
  newer: Kept<Answer> | undefined;
}

export class RequestMemory<Answer> {
  readonly #bytesOf: (answer: Answer) => number;
  readonly #bounds: MemoryBounds;
  readonly #floor: RequestFloor;
  /** Those that have an answer here. */
  readonly #clients: OrderedMap<string, Client<Answer>> = stringMap();
  #oldest: Kept<Answer> | undefined;
  #newest: Kept<Answer> | undefined;
  /** Answers from a snapshot, which lists them by client. The next entry links them. */
  readonly #restored: Kept<Answer>[] = [];
  #answerCount = 0;
  #answerBytes = 0;

  /** `bytesOf` tells about how large an answer is, encoded; the same on every replica. */
  constructor(
    floor: Revision,
    bytesOf: (answer: Answer) => number,
    bounds: MemoryBounds = MEMORY_BOUNDS,
  ) {
    this.#floor = new RequestFloor(floor);
    this.#bytesOf = bytesOf;
    this.#bounds = bounds;
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get answerCount(): number {
    return this.#answerCount;
  }

  /** Of all answers, about. */
  get answerBytes(): number {
    return this.#answerBytes;
  }

  get floor(): Revision {
    return this.#floor.revision;
  }

  /**
   * An entry is applied: raises the floor, and forgets some of what is below it. The rest follows
   * with later entries; it is judged as forgotten all the same.
   */
  pass(timeMs: LogTimeMs, revision: Revision): void {
    this.#floor.pass(timeMs, revision);
    if (this.#restored.length > 0) {
      const restored = this.#restored.splice(0).toSorted((a, b) => a.revision - b.revision);
      for (const kept of restored) this.#link(kept);
    }
    this.forget(FORGET_MAX);
  }

  /**
   * Forgets so many answers below the floor, and the rest of the last one's entry. A snapshot does
   * not keep the order of an entry's answers, so replicas agree only if they forget them together.
   */
  forget(wanted: number): void {
    let last: Revision | undefined;
    for (let count = 0; count < wanted || this.#oldest?.revision === last; count++) {
      const oldest = this.#oldest;
      if (oldest === undefined || oldest.revision >= this.floor) return;
      last = oldest.revision;
      const { answers, clientId } = oldest.client;
      this.#unlink(oldest);
      if (answers[0] === oldest) answers.shift();
      else answers.splice(countBelow(answers, oldest.sequence), 1);
      if (answers.length === 0) this.#clients.delete(clientId);
    }
  }

  /** Judges a request that stands at `revision`. */
  judge(request: RequestId, fingerprint: number, revision: Revision): RequestVerdict<Answer> {
    const { clientId, sequence, seenRevision } = request;
    if (seenRevision > revision) return { kind: "refused", reason: "seenRevisionAhead" };
    const client = this.#clients.get(clientId);
    const isBelow = seenRevision < this.floor || sequence < (client?.mark ?? 0);
    if (isBelow) return { kind: "refused", reason: "requestIdExpired" };
    const remembered = client?.answers[countBelow(client.answers, sequence)];
    if (remembered?.sequence !== sequence) {
      if (this.#hasRoom(client?.answers ?? [], markOf(request))) return { kind: "new" };
      return { kind: "refused", reason: "requestMemoryFull" };
    }
    const isSame =
      remembered.seenRevision === seenRevision && remembered.fingerprint === fingerprint;
    if (!isSame) return { kind: "refused", reason: "requestIdReused" };
    return { kind: "repeated", answer: remembered.answer, revision: remembered.revision };
  }

  /** Remembers an answer, refusals included, and drops what the client says it holds. */
  remember(request: RequestId, fingerprint: number, answer: Answer, revision: Revision): void {
    const { clientId, sequence, seenRevision } = request;
    const client = this.#clients.get(clientId) ?? this.#addClient(clientId, 0);
    const { answers } = client;
    client.mark = Math.max(client.mark, markOf(request));
    const count = countBelow(answers, client.mark);
    for (let at = 0; at < count; at++) this.#unlink(answers[at] as Kept<Answer>);
    if (count === 1) answers.shift();
    else if (count > 1) answers.splice(0, count);
    this.#link(this.#add(client, { sequence, seenRevision, fingerprint, answer, revision }));
  }

  /** The memory's records as they are now, whatever is remembered or forgotten later. */
  openCut(): Iterable<StoredMemory<Answer>> {
    const clients = this.#clients
      .toValues()
      .map((one) => ({ ...one, answers: one.answers.slice() }));
    return recordsOf(this.#floor.store(), clients);
  }

  /** Adds what was stored at an entry, in its order; answers what is wrong, or undefined. */
  restore(stored: StoredMemory<Answer>, at: Milestone): string | undefined {
    const client = this.#clients.last()?.[1];
    switch (stored.kind) {
      case "floor":
        return this.#floor.restore(stored, at);
      case "client":
        if (client && client.clientId >= stored.clientId) return "clients are not in order";
        this.#addClient(stored.clientId, stored.mark);
        return undefined;
      case "answer": {
        if (client === undefined) return "an answer has no client";
        const { sequence, seenRevision, revision } = stored;
        const lowest = (client.answers.at(-1)?.sequence ?? -1) + 1;
        if (sequence < Math.max(client.mark, lowest)) return "answers are not in order";
        const isOfThePast = seenRevision <= revision && revision <= at.revision;
        if (!isOfThePast) return "answers have an entry each";
        this.#restored.push(this.#add(client, stored));
        return undefined;
      }
    }
  }

  /** Whether there is room for one answer more once a client's mark has been raised. */
  #hasRoom(answers: readonly Kept<Answer>[], mark: number): boolean {
    let count = this.#answerCount;
    let bytes = this.#answerBytes;
    const { answersMax, answerBytesMax } = this.#bounds;
    for (let at = 0; count >= answersMax || bytes >= answerBytesMax; at++) {
      const acknowledged = answers[at];
      if (acknowledged === undefined || acknowledged.sequence >= mark) return false;
      count--;
      bytes -= acknowledged.bytes;
    }
    return true;
  }

  #addClient(clientId: string, mark: number): Client<Answer> {
    const client = { clientId, mark, answers: [] };
    this.#clients.set(clientId, client);
    return client;
  }

  #add(client: Client<Answer>, stored: StoredAnswer<Answer>): Kept<Answer> {
    const { sequence, seenRevision, fingerprint, answer, revision } = stored;
    const bytes = this.#bytesOf(answer);
    const kept = {
      sequence,
      seenRevision,
      fingerprint,
      answer,
      revision,
      client,
      bytes,
      older: undefined,
      newer: undefined,
    };
    const at = countBelow(client.answers, sequence);
    if (at === client.answers.length) client.answers.push(kept);
    else client.answers.splice(at, 0, kept);
    this.#answerCount++;
    this.#answerBytes += bytes;
    return kept;
  }

  #link(kept: Kept<Answer>): void {
    kept.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = kept;
    else this.#newest.newer = kept;
    this.#newest = kept;
  }

  #unlink(kept: Kept<Answer>): void {
    const { older, newer } = kept;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    // A dead object in the old generation would keep its younger neighbours alive.
    kept.older = kept.newer = undefined;
    this.#answerCount--;
    this.#answerBytes -= kept.bytes;
  }
}

function* recordsOf<Answer>(
  floor: StoredFloor,
  clients: readonly Client<Answer>[],
): Generator<StoredMemory<Answer>> {
  yield { kind: "floor", ...floor };
  for (const { clientId, mark, answers } of clients) {
    yield { kind: "client", clientId, mark };
    for (const { sequence, seenRevision, fingerprint, answer, revision } of answers) {
      yield { kind: "answer", sequence, seenRevision, fingerprint, answer, revision };
    }
  }
}

/** How many of a client's answers have a lower sequence. */
function countBelow(answers: readonly { readonly sequence: number }[], sequence: number): number {
  let low = 0;
  let high = answers.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((answers[middle]?.sequence ?? 0) < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** No mark forgets the request that carries it. */
function markOf({ acknowledgedBelow, sequence }: RequestId): number {
  return Math.min(acknowledgedBelow, sequence);
}
