/**
 * One stream of server reflection: the next request is taken when the client has taken the answer
 * to the last one, so that a client that only asks costs this process one answer and the few
 * requests that grpc-js reads ahead. Answers come from memory at once and ask nothing of services.
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { Reflector } from "../../../../../common/wire/standard/reflection.ts";
import type { Admission } from "../admission.ts";
import { type BugReports, bugToRefusal } from "../bugs.ts";
import { DuplexStream } from "./duplex-stream.ts";
import type { OpenStream } from "./watch-handler.ts";

export interface ReflectionHandlerOptions {
  readonly path: string;
  /** Made for the first request, because few servers ever get one. */
  readonly reflector: () => Reflector;
  readonly admission: Admission;
  readonly reports: BugReports;
  readonly streams: Set<OpenStream>;
}

export function reflectionHandler(
  options: ReflectionHandlerOptions,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  return (call) => {
    const stream = DuplexStream.open(call, { ...options, admissionClass: "reflection" });
    if (stream === undefined) return;
    call.on("end", () => stream.finish());
    call.on("data", (request: Buffer) => {
      if (stream.isOver) return;
      try {
        call.pause();
        stream.write(options.reflector().answer(request), () => call.resume());
      } catch (error) {
        stream.refuse(bugToRefusal(error, options.path, options.reports));
      }
    });
  };
}
