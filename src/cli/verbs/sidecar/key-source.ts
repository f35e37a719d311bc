// Turns the key flags into the sources that the proxy reads.
import { keyReader, type KeySource } from "../../../library/proxy/key/reader.ts";
import { usageError } from "../../messages/failure.ts";
import type { KeyFlags } from "./key-flags.ts";

export function keySourceOf(flags: KeyFlags): KeySource[] {
  const { keyPath: path, keyHeader: header, keyQuery: query, keyCookie: cookie } = flags;
  const [first, second] = Object.entries({ path, header, query, cookie }).filter(
    ([, value]) => value !== undefined,
  );
  if (first === undefined || second !== undefined) {
    throw usageError(
      `${first === undefined ? "no" : "more than one"} flag says where a request has its key`,
      "give one of --key-path, --key-header, --key-query and --key-cookie",
    );
  }
  const [kind, texts = []] = first;
  const sources = texts.map((text) => ({ [kind]: text }) as KeySource);
  try {
    keyReader(sources);
  } catch (error) {
    throw error instanceof TypeError ? usageError(`--key-${kind}: ${error.message}`) : error;
  }
  return sources;
}
