/**
 * What exports and imports of data need from their environment, and how they fail. They open no
 * socket or file and read no clock themselves, so tests run them in virtual time.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import type { Client } from "../../library/client/client.ts";
import type { Clock, Timers } from "../../library/client/ports.ts";
import type { TransferEndpoint } from "../../library/replication/ports.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";

/** The folder of one export. Every method may throw an ArchiveError. */
export interface Folder {
  /** For messages. */
  readonly name: string;
  /** Creates the folder if necessary, and lists its files. */
  prepare(): Promise<readonly string[]>;
  /** The file gets its name when it is complete and durable. A failure leaves nothing behind. */
  write(file: string, pieces: AsyncIterable<Bytes> | Iterable<Bytes>): Promise<void>;
  /** Fewer bytes at the end of the file. undefined: there is no such file. */
  read(file: string, offset: number, length: number): Promise<Bytes | undefined>;
  rename(file: string, to: string): Promise<void>;
  /** The file need not exist. */
  remove(file: string): Promise<void>;
}

export interface Progress {
  readonly step: "exporting" | "checking" | "verifying" | "importing" | "replicating";
  readonly bytes: number;
  /** How much of the step is done, from 0 to 1. */
  readonly share: number;
}

export interface ArchiveContext {
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly endpoint: TransferEndpoint;
  readonly folder: Folder;
  readonly keyspace: KeyspaceRecord;
  readonly stopped: AbortSignal;
  /** The keys as the operator knows them. */
  readonly spanText: (span: Span) => string;
  readonly onProgress: (progress: Progress) => void;
  /** Something has failed, and is tried again. */
  readonly onRetry: (why: string) => void;
}

export type ArchiveFault =
  | "damaged"
  | "disk"
  | "interrupted"
  | "mismatch"
  | "notEmpty"
  | "unavailable"
  | "unsupported";

export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
  readonly fault: ArchiveFault;
  readonly remedy: string;

  constructor(fault: ArchiveFault, message: string, remedy: string) {
    super(message);
    this.fault = fault;
    this.remedy = remedy;
  }
}

export function damaged({ name }: Folder, file: string, what: string): ArchiveError {
  const remedy = "use another copy of the export, or export again";
  return new ArchiveError("damaged", `${file} in ${name} ${what}`, remedy);
}

export function checkRunning(stopped: AbortSignal): void {
  if (stopped.aborted) throw new ArchiveError("interrupted", "interrupted", "run it again");
}
