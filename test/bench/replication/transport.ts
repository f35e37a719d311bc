/** The transport between the load and the replicated nodes: one JSON request per HTTP/1.1 POST. */

import { type Agent, type IncomingMessage, request } from "node:http";
import { localRefusal } from "../../../src/library/client/errors.ts";
import type { Signal } from "../../../src/library/client/index.ts";
import { type Claim, failed, type Refusal, type Result, type Target } from "../../../src/index.ts";

export interface StoreRequest {
  readonly claim: Claim;
  /** A request without a value is a read. */
  readonly value: string | undefined;
}

type Attempt = Result<unknown, Refusal | Signal>;

/** One attempt of `routes.withOwner`. */
export function send(
  agent: Agent,
  { address, timeoutMs }: Target,
  body: StoreRequest,
): Promise<Attempt> {
  const [host, port] = address.split(":");
  return new Promise((resolve) => {
    const fail = ({ message }: Error): void =>
      resolve(failed({ refusal: localRefusal("UNCERTAIN", message), isAnswered: false }));
    const sent = request({ agent, host, port, method: "POST", timeout: timeoutMs }, (response) => {
      readJson<Attempt>(response).then(resolve, fail);
    });
    sent.on("timeout", () => sent.destroy()).on("error", fail);
    sent.end(JSON.stringify(body));
  });
}

export async function readJson<Body>(message: IncomingMessage): Promise<Body> {
  let text = "";
  message.setEncoding("utf8").on("data", (part: string) => (text += part));
  await new Promise((resolve, reject) => message.on("end", resolve).on("error", reject));
  // A refusal can hold a descriptor, whose bounds are bytes.
  return JSON.parse(text, text.includes('"span"') ? reviveBounds : undefined) as Body;
}

function reviveBounds(name: string, value: { readonly data?: number[] }): unknown {
  if (name !== "startKey" && name !== "endKey") return value;
  return Uint8Array.from(value.data ?? Object.values(value).map(Number));
}
