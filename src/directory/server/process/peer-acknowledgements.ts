/**
 * What this server has seen its peers acknowledge, in a file of its data directory (decision 0012).
 * With it, a restarted server still notices a peer that was put back to an old disk image.
 *
 * The file is written some seconds after a change and at a stop, and no message waits for it. A
 * file that is late or lost proves less, but never anything false, because a peer's log had all
 * that the peer acknowledged before the message left.
 */

import type { GroupId, LogIndex, ServerId, Term } from "../../../common/base/brands.ts";
import { bool, brandedUint, list, struct, text } from "../../../common/base/codec.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";
import { SeenByGroup } from "../../net/connect/standing.ts";
import type { SeenAcknowledged } from "../../net/wire/peer-forward.ts";
import type { Logger, Timers } from "../../replica/ports.ts";
import { decodeChecked, encodeChecked } from "./checked-file.ts";

export const PEER_ACKNOWLEDGEMENTS_FILE = "peers-acknowledged";
/** Each write costs two syncs on the disk that the log uses too. */
export const WRITE_DELAY_MS = 5_000;

interface Stored {
  /** This server's store. What an earlier one has seen belongs to another generation. */
  readonly storeUuid: string;
  readonly peers: readonly {
    readonly peer: ServerId;
    readonly seen: readonly SeenAcknowledged[];
  }[];
}

const seenCodec = struct<SeenAcknowledged>({
  group: brandedUint<GroupId>(),
  term: brandedUint<Term>(),
  index: brandedUint<LogIndex>(),
  voted: bool,
  bootNonce: text,
});

const storedCodec = struct<Stored>({
  storeUuid: text,
  peers: list(struct({ peer: brandedUint<ServerId>(), seen: list(seenCodec) })),
});

export interface PeerAcknowledgementsOptions {
  readonly files: FileStore;
  readonly storeUuid: string;
  readonly isRemoved: (peer: ServerId) => boolean;
  readonly timers: Pick<Timers, "after">;
  readonly logger: Logger;
}

export class PeerAcknowledgements {
  readonly #options: PeerAcknowledgementsOptions;
  readonly #byPeer = new Map<ServerId, SeenByGroup>();
  /** Set while a write is planned or running, so that a slow disk gets one at a time. */
  #cancelTimer: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasChanged = false;
  #isFailing = false;
  #isClosed = false;

  private constructor(options: PeerAcknowledgementsOptions) {
    this.#options = options;
  }

  /** Never rejects. Without a readable file, the server starts with no knowledge of its peers. */
  static async open(options: PeerAcknowledgementsOptions): Promise<PeerAcknowledgements> {
    const opened = new PeerAcknowledgements(options);
    const stored = await readStored(options);
    if (stored?.storeUuid !== options.storeUuid) return opened;
    for (const { peer, seen } of stored.peers) opened.#add(peer, seen);
    return opened;
  }

  of(peer: ServerId): SeenByGroup {
    return this.#byPeer.get(peer) ?? this.#add(peer, []);
  }

  /** Writes what is outstanding, and nothing afterwards. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelTimer?.();
    await this.#writing;
    if (this.#hasChanged) await this.#write();
  }

  #add(peer: ServerId, earlier: readonly SeenAcknowledged[]): SeenByGroup {
    const seen = new SeenByGroup(earlier, () => {
      this.#hasChanged = true;
      this.#planWrite();
    });
    this.#byPeer.set(peer, seen);
    return seen;
  }

  #planWrite(): void {
    if (this.#isClosed || this.#cancelTimer !== undefined) return;
    this.#cancelTimer = this.#options.timers.after(WRITE_DELAY_MS, () => {
      this.#writing = this.#write().then(() => {
        this.#cancelTimer = undefined;
        if (this.#hasChanged) this.#planWrite();
      });
    });
  }

  async #write(): Promise<void> {
    const { files, isRemoved, logger, storeUuid } = this.#options;
    const members = [...this.#byPeer].filter(([peer]) => !isRemoved(peer));
    const peers = members.map(([peer, seen]) => ({ peer, seen: seen.all }));
    const content = encodeChecked(storedCodec, { storeUuid, peers });
    this.#hasChanged = false;
    try {
      await publishWhole(files, PEER_ACKNOWLEDGEMENTS_FILE, content);
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) logger.warn("peerAcknowledgementsNotWritten", { error });
      this.#isFailing = true;
      this.#hasChanged = true;
    }
  }
}

async function readStored(options: PeerAcknowledgementsOptions): Promise<Stored | undefined> {
  const { files, logger } = options;
  const file = PEER_ACKNOWLEDGEMENTS_FILE;
  try {
    const content = await files.readWhole(file);
    if (content === undefined) return undefined;
    const stored = decodeChecked(storedCodec, content);
    if (stored === undefined) logger.warn("peerAcknowledgementsUnreadable", { file });
    return stored;
  } catch (error) {
    logger.warn("peerAcknowledgementsUnreadable", { file, error });
    return undefined;
  }
}
