/**
 * One connection over which the load generator makes unary calls of one method, many at once.
 */

export interface Pipe {
  /** Calls `done` once, with an error or the answer's bytes. The deadline runs from the offer. */
  readonly call: (request: Buffer, done: Done, offeredAtMs?: number) => void;
  /** The server has closed the connection. */
  readonly isBroken?: boolean;
  readonly close: () => void;
}

export type Done = (error: Error | undefined, answer: Buffer) => void;
