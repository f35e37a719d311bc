/**
 * Property 29: what a log keeps, in memory and on disk, comes back under its bounds: a tail behind
 * the snapshot, as much as makes the next one due, and what comes in while that is taken. (That
 * servers which can reach each other connect in time: test/directory/net.)
 */

/** Of one replica, at one moment. */
export interface Kept {
  /** Of the entries in memory. */
  readonly logBytes: number;
  /** So many make a checkpoint due: configured, or those of the present snapshot if more. */
  readonly dueBytes: number;
  readonly trailingBytes: number;
  /** Entries on disk that the log has left behind. */
  readonly deadEntries: number;
  readonly snapshotFiles: number;
  /** The present one, and until the next one is taken what any other member was offered. */
  readonly snapshotFilesMax: number;
}

/** What is too much; undefined: nothing. */
export function excessOf(kept: Kept): string | undefined {
  const { logBytes, dueBytes, trailingBytes, deadEntries } = kept;
  const bytesMax = trailingBytes + 2 * dueBytes;
  if (logBytes > bytesMax) return `${logBytes} bytes of log, ${bytesMax} would do`;
  if (deadEntries > 0) return `${deadEntries} entries on disk that are not in the log any more`;
  if (kept.snapshotFiles > kept.snapshotFilesMax) return `${kept.snapshotFiles} snapshots`;
  return undefined;
}
