/**
 * Why a storage node can't use what it keeps beside its data. An epoch that is forgotten fences
 * nothing, so a memory that can't be trusted is refused by name and never taken for an empty one
 * (law 17).
 */

/** Ways in which a memory of epochs can't be trusted. */
type Distrust =
  /** It contradicts itself. */
  | "damaged"
  /** These data had one, and it is gone. */
  | "missing"
  /** It belongs to other data. */
  | "foreign"
  /** It is an older copy. */
  | "regressed";

/** A data directory cannot be used. The message says what to do about it. */
export class NodeDataError extends Error {
  override readonly name = "NodeDataError";
  /**
   * "locked": another process has it open. "unusable": it cannot be read or written (permissions,
   * disk, a newer format), or must not join a trial restore. Any other code: its epochs cannot be
   * trusted, and the node must serve no range with it.
   */
  readonly code: "locked" | "unusable" | Distrust;

  constructor(code: NodeDataError["code"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

export function untrusted(code: Distrust, what: string, options?: ErrorOptions): NodeDataError {
  const advice =
    "its fencing high-water marks cannot be trusted: check the path, and that the right volume " +
    "is mounted whole; if the marks are lost, move the directory away, start the node under " +
    "another id, and re-onboard its ranges there";
  return new NodeDataError(code, `${what}; ${advice}`, options);
}
