// Cancelling a call is safe at any moment, also inside Node's HTTP/2 callbacks.
import { expect, onTestFinished, test } from "vitest";
import { scriptPath } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";

const TYPESCRIPT = new URL("../../typescript.mjs", import.meta.url).href;
const CLIENT = scriptPath("net/cancelling-client.ts");

test.each(["resets", "refuses", "leaves"])(
  "a client can cancel one call when the server %s another that has unsent data",
  { timeout: 30_000 },
  async (fault) => {
    const client = startProgram(process.execPath, ["--import", TYPESCRIPT, CLIENT, fault]);
    onTestFinished(async () => void (await client.stop("SIGKILL")));
    expect(await outputOf(client)).toBe("unary CANCELLED\nwatch CANCELLED\nduplex CANCELLED\n");
  },
);
