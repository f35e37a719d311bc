/**
 * Whether the key of an HTTP request may be a secret (decision 0139). The owner judges by the
 * request itself, so the answer is the same for every key source, and behind a gateway of any
 * release.
 */

import type { IncomingMessage } from "node:http";
import type { SecretCheck } from "../fence/load/secret-keys.ts";
import { hostKey } from "../request/key/host.ts";
import { decodeLoosely } from "../request/key/text.ts";
import { isFromProxy } from "./caller.ts";

/** A shorter key can occur in a header by chance, such as in a length. */
const CREDENTIAL_BYTES_MIN = 8;

/** A proxy has read the key from the request. Only the path and the host name are public. */
export function proxiedSecretCheck(url: string, host: string | undefined): SecretCheck {
  return (key) => !isInAddress(Buffer.from(key).toString(), url, host);
}

/** For `node.http`, whose callers are gateways, and programs that choose their keys themselves. */
export function routedSecretCheck(
  request: IncomingMessage & { readonly originalUrl?: string },
): SecretCheck {
  return (key) => {
    const { headers, originalUrl = request.url ?? "/" } = request;
    const text = Buffer.from(key).toString();
    const isPublic = isInAddress(text, originalUrl, headers.host);
    if (isFromProxy(headers)) return !isPublic;
    if (isPublic || key.length < CREDENTIAL_BYTES_MIN) return undefined;
    const isInHeader = Object.entries(headers).some(
      ([name, value]) => !name.startsWith("cadastre-") && String(value).includes(text),
    );
    return isInHeader ? true : undefined;
  };
}

function isInAddress(key: string, url: string, host: string | undefined): boolean {
  const [path = ""] = url.split("?", 1);
  if (path.split("/").some((segment) => decodeLoosely(segment) === key)) return true;
  const name = hostKey([host ?? ""]);
  return name.ok && String(name.value) === key;
}
