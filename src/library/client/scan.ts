/**
 * The ranges of a span, page after page, at one revision of each shard; and the proof that they are
 * all: each begins where the one before it ends, from the span's first key to its last (law 24).
 */

import { bytesToHex, type Bytes, compareBytes } from "../../common/base/bytes.ts";
import { compareEndKeys, type Span, WHOLE_SPAN } from "../../common/base/span.ts";
import { isHashed } from "../../common/keys/position.ts";
import type {
  Header,
  KeyspaceRecord,
  ListRangesAnswer,
  RangeRecord,
  ReadOptions,
} from "../../common/wire/api.ts";
import type { CallOptions } from "./calls/call.ts";
import type { CoordinationError } from "./errors.ts";
import { localError } from "./errors.ts";
import type { ClientDirectory, ClientKeyspaces } from "./requests.ts";
import { readKeyspace } from "./shards/keyspace-list.ts";

/** What to scan. */
export interface ScanInput {
  readonly keyspace: string;
  /** Ranges that overlap these positions (tokens, in a hash keyspace). Default: all. */
  readonly span?: Span | undefined;
  /**
   * The ranges that may hold these keys. Setting `span` too is INVALID. Costs one read of the
   * keyspace list, to learn whether keys are hashed.
   */
  readonly keys?: Span | undefined;
  /**
   * What to do with `keys` in a hash keyspace, where they may be in any range. "fanOut": yield all
   * ranges, and the caller filters and merges the owners' results. "refuse" (the default): INVALID.
   */
  readonly ifHashed?: "fanOut" | "refuse" | undefined;
  /** Consistency of the first page in each shard. Its other pages have the same revision. */
  readonly read?: ReadOptions | undefined;
  /** Ranges in a page, 1 to 10,000; default 1,000. */
  readonly pageSize?: number | undefined;
}

interface ScanServices {
  readonly directory: Pick<ClientDirectory, "listRanges">;
  readonly keyspaces: Pick<ClientKeyspaces, "listKeyspaces">;
}

/** See {@link Client.scan}. `options` go for each page. */
export async function* scanRanges(
  services: ScanServices,
  input: ScanInput,
  options: CallOptions,
): AsyncGenerator<RangeRecord, void> {
  const { keyspace, read, pageSize } = input;
  const span = await positionsOf(services, input, options);
  const proof = new TilingProof(span);
  let pageToken = "";
  do {
    const request = { keyspace, read, pageSize, span, pageToken };
    const page = await services.directory.listRanges(request, options);
    proof.add(page);
    yield* page.ranges;
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  proof.end();
}

async function positionsOf(
  services: ScanServices,
  { keyspace, span, keys, ifHashed }: ScanInput,
  options: CallOptions,
): Promise<Span> {
  if (keys === undefined) return span ?? WHOLE_SPAN;
  const invalid = (message: string): Error => localError("INVALID", message, { field: "keys" });
  if (span !== undefined) throw invalid("keys and span cannot be used together; give one of them");
  const { hashFunction } = await findKeyspace(services, keyspace, options);
  if (!isHashed(hashFunction)) return keys;
  if (ifHashed === "fanOut") return WHOLE_SPAN;
  throw invalid(
    `${hashFunction} spreads the keys of "${keyspace}" over all ranges; ` +
      'to scan them all, give ifHashed: "fanOut"',
  );
}

async function findKeyspace(
  services: ScanServices,
  name: string,
  options: CallOptions,
): Promise<KeyspaceRecord> {
  const { record } = await readKeyspace(services, name, options);
  if (record !== undefined) return record;
  throw localError("NOT_FOUND", `there is no keyspace "${name}"; create it first`);
}

class TilingProof {
  readonly #span: Span;
  #first: Header | undefined;
  /** Where the next range must begin; undefined: after the last one. */
  #next: Bytes | undefined;
  #hasBegun = false;

  constructor(span: Span) {
    this.#span = span;
  }

  add({ header, ranges }: ListRangesAnswer): void {
    if (this.#first?.group !== header.group) this.#first = header;
    if (header.revision !== this.#first.revision) {
      throw broken(
        `a page is of revision ${header.revision}, the first of ${this.#first.revision}`,
      );
    }
    for (const { descriptor } of ranges) {
      const { endKey, startKey } = descriptor.span;
      const follows = this.#hasBegun
        ? this.#next !== undefined && compareBytes(startKey, this.#next) === 0
        : compareBytes(startKey, this.#span.startKey) <= 0;
      if (!follows) throw broken(`range ${descriptor.rangeId} begins at 0x${bytesToHex(startKey)}`);
      this.#hasBegun = true;
      this.#next = endKey;
    }
  }

  end(): void {
    const isWhole = this.#hasBegun && compareEndKeys(this.#next, this.#span.endKey) >= 0;
    if (!isWhole) throw broken("the last page ends before the span does");
  }
}

/** A bug of a server, or of whatever stands between. */
function broken(what: string): CoordinationError {
  const message = `the ranges that were listed leave a gap or overlap: ${what}; report this`;
  return localError("INTERNAL", message);
}
