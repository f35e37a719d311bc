/**
 * Buffers the body of a handler's Response, up to a limit. It cancels a body that no caller waits
 * for any more, which would otherwise be read for as long as its source goes on.
 */

import type { Delivery } from "../../node/delivery/delivery.ts";
import { Rejection } from "../../request/context.ts";
import type { BodyReader } from "./body-reader.ts";

const UNWANTED =
  "a handler's Response was cancelled, because its caller left before it ended; it is buffered " +
  "unless routes.fetch has stream: true and the response needs no receipt and no replicas";

export interface WholeBodyTerms {
  readonly delivery: Delivery;
  readonly bytesMax: number;
  readonly isRead: boolean;
  readonly warnOnce: (error: Error) => void;
}

/** Rejects if the body fails, is too large, or is cancelled. */
export function readWhole(reader: BodyReader, terms: WholeBodyTerms): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    const fail = async (error: unknown): Promise<void> => {
      if (isOver) return;
      isOver = true;
      stopWatch();
      // A handler that is only ever buffered may never have needed to expect a cancellation.
      const stopped = reader.cancel({ dropsPieces: true });
      // The source of a write may still be changing state, so it counts as running until it stops.
      if (!terms.isRead) await stopped;
      reject(error as Error);
    };
    const stopWatch = terms.delivery.whenUnwanted(() => {
      terms.warnOnce(new Error(UNWANTED));
      void fail(new Rejection("EXPIRED_ID", "the response was cancelled; its caller had left"));
    });
    collect(reader, terms.bytesMax, () => isOver).then((whole) => {
      stopWatch();
      if (!isOver) resolve(whole);
    }, fail);
  });
}

async function collect(
  reader: BodyReader,
  bytesMax: number,
  isOver: () => boolean,
): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  while (!isOver()) {
    const piece = await reader.read();
    if (piece === undefined) break;
    pieces.push(piece);
    bytes += piece.length;
    if (bytes > bytesMax)
      throw new RangeError(`the handler's Response exceeds ${bytesMax} bytes; return less`);
  }
  return Buffer.concat(pieces);
}
