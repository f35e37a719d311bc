// One small HTTP request to a server of this machine or cluster, with a deadline. No pool, no
// redirects: for health, status and the launcher's control endpoint.
import { readFile } from "node:fs/promises";
import { TIMER_MS_MAX } from "../common/base/time/long-timer.ts";

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

const BODY_LENGTH_MAX = 4 * 1024 * 1024;

/** Rejects when nothing answered in time. */
export async function httpCall(args: {
  /** "host:port" */
  readonly address: string;
  /** With it, the request uses HTTPS. */
  readonly caFile?: string | undefined;
  readonly path: string;
  readonly timeoutMs: number;
  readonly method?: "GET" | "POST";
  readonly headers?: Readonly<Record<string, string>>;
}): Promise<HttpAnswer> {
  const ca = args.caFile === undefined ? undefined : await readFile(args.caFile);
  const { request } = await (ca === undefined ? import("node:http") : import("node:https"));
  return new Promise((resolve, reject) => {
    const call = request(
      `${ca === undefined ? "http" : "https"}://${args.address}${args.path}`,
      {
        method: args.method ?? "GET",
        headers: { ...args.headers },
        agent: false,
        ca,
        allowPartialTrustChain: true,
        signal: AbortSignal.timeout(Math.min(args.timeoutMs, TIMER_MS_MAX)),
      },
      (answer) => {
        let body = "";
        answer.setEncoding("utf8");
        answer.on("data", (part: string) => {
          body += part;
          if (body.length > BODY_LENGTH_MAX) answer.destroy(new Error("the response is too long"));
        });
        answer.on("error", reject);
        answer.on("end", () => resolve({ status: answer.statusCode ?? 0, body }));
      },
    );
    call.on("error", reject);
    call.end();
  });
}
