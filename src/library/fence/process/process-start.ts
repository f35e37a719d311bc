/**
 * What a storage node's process states when it takes its seat, by which the directory tells that
 * the node's process before it is dead (law 13). An open node data directory gives it.
 */

/** Proof that the previous process is dead. See ProcessStart in ownership.proto for the limits. */
export interface ProcessStart {
  /** The kernel's boot id, 32 hex digits, dashes allowed. */
  readonly bootId: string;
  /** "device:inode" of the file that the kernel keeps locked for this process alone. */
  readonly lockFile: string;
  /** Starts at 1, and is incremented durably, next to the data, at every start. */
  readonly startCount: number;
  /**
   * The lock stays held when this process opens and closes the file again: true of `flock`, false
   * of `fcntl` locks such as LevelDB's. Without it the start proves nothing.
   */
  readonly lockSurvivesClose?: boolean | undefined;
}
