// A handler's body that a test feeds by hand, and the reading of a response to its end.
import { there } from "../../../../kit/there.ts";

export const STREAM = { stream: true } as const;
export const EVENTS = { "content-type": "text/event-stream" };

export class Source {
  isCancelled = false;
  readonly body: ReadableStream;
  #controller!: ReadableStreamDefaultController;

  constructor() {
    this.body = new ReadableStream({
      start: (controller) => void (this.#controller = controller),
      cancel: () => void (this.isCancelled = true),
    });
  }

  push(piece: unknown): void {
    if (!this.isCancelled) this.#controller.enqueue(piece);
  }

  end(): void {
    if (!this.isCancelled) this.#controller.close();
  }

  fail(message: string): void {
    this.#controller.error(new Error(message));
  }
}

/** A handler that returns a new source on each run. */
export function sources(headers: Record<string, string> = {}) {
  const all: Source[] = [];
  const handler = (): Response => {
    all.push(new Source());
    return new Response(all.at(-1)?.body, { headers });
  };
  return { all, handler };
}

/** Reads in the background. `end` is "complete", or the error. */
export function reading(response: Response) {
  const seen: { text: string; end?: unknown } = { text: "" };
  const read = async (): Promise<string> => {
    for await (const piece of there(response.body)) seen.text += Buffer.from(piece).toString();
    return "complete";
  };
  void read()
    .catch((error: unknown) => error)
    .then((end) => (seen.end = end));
  return seen;
}

/** An endless body that never waits, and counts its pieces of 64 KiB. */
export function flood() {
  const state = { pulls: 0, isCancelled: false };
  const body = new ReadableStream({
    pull: (controller) => (state.pulls++, controller.enqueue(new Uint8Array(65_536))),
    cancel: () => void (state.isCancelled = true),
  });
  return { state, body };
}
