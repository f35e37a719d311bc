// The writer of a service's output, on a real named pipe whose reader stalls, leaves and returns.
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BackgroundOutput } from "../../../src/directory/server/process/background-output.ts";
import { testFolder } from "../../kit/folders.ts";

const MIB = 1024 * 1024;

function pipe() {
  const folder = testFolder();
  const file = path.join(folder, "pipe");
  execFileSync("mkfifo", [file]);
  const openReader = (): number => openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
  let reader = openReader();
  const writer = openSync(file, constants.O_WRONLY | constants.O_NONBLOCK);
  const losses: string[] = [];
  const output = new BackgroundOutput(writer, (cause) => losses.push(cause));
  const buffer = Buffer.alloc(MIB);
  let text = "";
  onTestFinished(() => {
    closeSync(reader);
    closeSync(writer);
  });
  return {
    output,
    losses,
    /** Reads until the text read so far ends like this. */
    readTo: (end: string): Promise<string> =>
      vi.waitFor(
        () => {
          text += buffer.toString("utf8", 0, readSync(reader, buffer));
          expect(text.endsWith(end)).toBe(true);
          return text;
        },
        { timeout: 15_000, interval: 2 },
      ),
    withoutReader: async (work: () => Promise<void>): Promise<void> => {
      closeSync(reader);
      await work();
      reader = openReader();
    },
  };
}

test("a slow reader gets everything in order, except what exceeds the backlog", async () => {
  const { output, losses, readTo } = pipe();
  const long = `${"x".repeat(MIB / 4)}\n`;
  output.write(long);
  output.write("y".repeat(4 * MIB));
  output.write("last\n");
  expect(await readTo("last\n")).toBe(`${long}last\n`);
  expect(losses).toEqual(["its reader is too slow"]);
});

test("output resumes on a new line after a failure, which is reported once", async () => {
  const { output, losses, readTo, withoutReader } = pipe();
  output.write("half a li");
  await readTo("half a li");
  await withoutReader(async () => {
    output.write("ne\n");
    await output.drained();
    output.write("lost\n");
    await output.drained();
  });
  output.write("back\n");
  expect(await readTo("back\n")).toBe("half a li\nback\n");
  expect(losses).toEqual(["EPIPE"]);
});
