/**
 * The servers that this one knew when it last ran, in a file of its data directory: after a restart
 * nothing of the root is applied before a leader is heard, and the leader may be one that only the
 * root told of. What cannot be read is told again by any peer that knows this server.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { type ServerList, serverListCodec } from "../../machine/root/types.ts";
import type { Logger } from "../../replica/ports.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";
import { decodeChecked, encodeChecked } from "./checked-file.ts";

export const SERVER_LIST_FILE = "servers";

export class ServerListFile {
  readonly #files: FileStore;
  readonly #logger: Logger;
  /** One write at a time; what comes meanwhile waits, and only the last of it is written. */
  #writing: Promise<void> | undefined;
  #waiting: ServerList | undefined;

  constructor(files: FileStore, logger: Logger) {
    this.#files = files;
    this.#logger = logger;
  }

  /** Never rejects, for the same reason. */
  async read(): Promise<ServerList | undefined> {
    try {
      const content = await this.#files.readWhole(SERVER_LIST_FILE);
      if (content === undefined) return undefined;
      const list = decodeServerList(content);
      if (list === undefined) this.#logger.warn("serverListUnreadable", { file: SERVER_LIST_FILE });
      return list;
    } catch (error) {
      this.#logger.warn("serverListUnreadable", { file: SERVER_LIST_FILE, error });
      return undefined;
    }
  }

  /** Never rejects: a list that could not be written is one that is learnt again. */
  write(list: ServerList): void {
    this.#waiting = list;
    this.#writing ??= this.#write();
  }

  /** Resolves when nothing is being written. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#waiting !== undefined) {
      const list = this.#waiting;
      this.#waiting = undefined;
      try {
        await publishWhole(this.#files, SERVER_LIST_FILE, encodeChecked(serverListCodec, list));
      } catch (error) {
        this.#logger.warn("serverListNotWritten", { error });
      }
    }
    this.#writing = undefined;
  }
}

/** Total: any bytes give a list or nothing. */
export function decodeServerList(content: Bytes): ServerList | undefined {
  return decodeChecked(serverListCodec, content);
}
