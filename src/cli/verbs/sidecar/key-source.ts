// Turns the key flags into the sources that the proxy reads. A bad value is a usage error that
// names its flag.
import { keyReader, type KeySource } from "../../../library/request/key/reader.ts";
import { usageError } from "../../messages/failure.ts";
import type { KeyFlags } from "./key-flags.ts";

export function keySourceOf(flags: KeyFlags): KeySource[] {
  const { keyPath: path, keyHeader: header, keyQuery: query, keyCookie: cookie } = flags;
  const host = flags.keyHost === true ? [{ host: true } as const] : [];
  const sources = Object.entries({ path, header, query, cookie }).flatMap(([kind, texts = []]) =>
    texts.map((text) => checkedSource(kind, text, host)),
  );
  sources.push(...host);
  if (sources.length > 0) return sources;
  throw usageError(
    "no flag says where a request has its key",
    "give one of --key-path, --key-header, --key-query, --key-cookie and --key-host",
  );
}

function checkedSource(kind: string, text: string, host: readonly KeySource[]): KeySource {
  const source = { [kind]: text } as KeySource;
  try {
    keyReader([source, ...host]);
  } catch (error) {
    throw error instanceof TypeError ? usageError(`--key-${kind}: ${error.message}`) : error;
  }
  return source;
}
