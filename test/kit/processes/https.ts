/** An HTTPS request with a client certificate or a token, which `fetch` cannot make. */

import { readFileSync } from "node:fs";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";

/** The certificate must name `servername`, by default the URL's host. */
export function httpsGet(
  url: string,
  tls: TlsOptions & { method?: string },
  servername?: string,
): Promise<Response> {
  const [ca, cert, key, token] = [tls.ca, tls.cert, tls.key, tls.tokenFile].map((file) =>
    file === undefined ? undefined : readFileSync(file, "utf8"),
  );
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const options = { ca, cert, key, headers, agent: false, signal: AbortSignal.timeout(10_000) };
  return new Promise((resolve, reject) => {
    get(
      url,
      {
        ...options,
        method: tls.method,
        ...(servername && { servername }),
        allowPartialTrustChain: true,
      },
      (answer) => {
        const status = answer.statusCode ?? 0;
        const init = { status, headers: answer.headers as Record<string, string> };
        text(answer).then((body) => resolve(new Response(body, init)), reject);
      },
    ).on("error", reject);
  });
}
