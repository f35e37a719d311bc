// Reads a configuration file into text, within a size limit, and with line feeds for whatever
// line ends it has.
import { createReadStream } from "node:fs";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { decodeWhole, NotTextError } from "../../../common/text/decode.ts";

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
  try {
    // Bytes that do not decode are harmless in a comment, so they are refused later, in values.
    return ok(decodeWhole(bytes).replaceAll(/\r\n?/g, "\n"));
  } catch (error) {
    if (!(error instanceof NotTextError)) throw error;
    return failed({ message: `${name} ${error.message}`, remedy: error.remedy });
  }
}
