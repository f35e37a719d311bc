// Reads a configuration file into text, within a size limit and in the encodings that editors and
// PowerShell write: UTF-8 or UTF-16, with or without a byte order mark.
import { createReadStream } from "node:fs";
import { failed, ok, type Result } from "../../../common/base/result.ts";

/** A file that gives every setting for five servers has under 2 KiB. */
export const CONFIG_BYTES_MAX: number = 128 * 1024;

export interface FileProblem {
  readonly message: string;
  readonly remedy: string;
}

/** Reads no further than the limit. */
export async function readConfigFile(name: string): Promise<Result<string, FileProblem>> {
  const remedy = "check the path in --config";
  const chunks: Buffer[] = [];
  try {
    // `end` is inclusive, so this reads one byte more than the limit.
    for await (const chunk of createReadStream(name, { end: CONFIG_BYTES_MAX })) {
      chunks.push(chunk as Buffer);
    }
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    return failed({ message: `cannot read the configuration file ${name} (${code})`, remedy });
  }
  const bytes = Buffer.concat(chunks);
  if (bytes.length > CONFIG_BYTES_MAX) {
    const limit = `the limit of ${CONFIG_BYTES_MAX} bytes for a configuration file`;
    return failed({ message: `${name} is larger than ${limit}`, remedy });
  }
  // The decoder drops the byte order mark. Bytes that do not decode are harmless in a comment, so
  // they are refused later, and only in values.
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (text.includes("\0"))
    return failed({ message: `${name} is not UTF-8 or UTF-16 text`, remedy: "save it as UTF-8" });
  return ok(text.replaceAll(/\r\n?/g, "\n"));
}

/** By the byte order mark, or else by the zero byte of the first character, as YAML specifies. */
function encodingOf([first, second]: Buffer): string {
  if (first === 0 || (first === 0xfe && second === 0xff)) return "utf-16be";
  if (second === 0 || (first === 0xff && second === 0xfe)) return "utf-16le";
  return "utf-8";
}
