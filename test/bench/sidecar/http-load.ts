/**
 * An HTTP/1.1 load generator on bare sockets. Node's own client costs about as much as a proxy, and
 * would hide the difference between two of them.
 */

import { connect } from "node:net";
import { type Caller, type LoadReading, type LoopOptions, runCallers } from "../load/load.ts";

export interface HttpLoad extends Omit<LoopOptions<Buffer, undefined>, "next"> {
  readonly port: number;
  readonly paths: readonly string[];
  /** An answer whose head and body do not match fails the round. */
  readonly expected: RegExp;
}

/** Sends GET requests over `inFlight` kept connections. Answers must state their length. */
export async function runHttpLoad(load: HttpLoad): Promise<LoadReading> {
  const headers = `host: 127.0.0.1:${load.port}\r\nuser-agent: bench\r\naccept: */*\r\n\r\n`;
  const requests = load.paths.map((path) => Buffer.from(`GET ${path} HTTP/1.1\r\n${headers}`));
  const callers = Array.from({ length: load.inFlight }, () => openCaller(load));
  let sent = 0;
  try {
    return await runCallers(callers, { ...load, next: () => requests[sent++ % requests.length] });
  } finally {
    for (const caller of callers) caller.close();
  }
}

/** One kept connection, for one request at a time. */
export function openCaller({
  port,
  expected,
}: Pick<HttpLoad, "port" | "expected">): Caller<Buffer, undefined> & { close(): void } {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true }).setEncoding("latin1");
  let waiting: ((error: Error | undefined, answer: undefined) => void) | undefined;
  let text = "";
  const finish = (error: Error | undefined): void => {
    const done = waiting;
    [waiting, text] = [undefined, ""];
    done?.(error, undefined);
  };
  socket.on("error", finish).on("close", () => finish(new Error("the connection was closed")));
  socket.on("data", (chunk: string) => {
    text += chunk;
    const headEnd = text.indexOf("\r\n\r\n");
    const length = Number(/content-length: (\d+)/i.exec(text)?.[1] ?? 0);
    if (headEnd === -1 || text.length < headEnd + 4 + length) return;
    finish(expected.test(text) ? undefined : new Error(`the answer was ${JSON.stringify(text)}`));
  });
  return {
    call: (request, done) => {
      waiting = done;
      socket.write(request);
    },
    close: () => void socket.destroy(),
  };
}
