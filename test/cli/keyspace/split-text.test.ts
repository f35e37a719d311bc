// --split-file as editors and shells save it.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { FakeDirectory } from "../commands/fake-directory.ts";
import { runVerb, type VerbRun } from "../commands/run-verb.ts";
import { testFolder } from "../../kit/folders.ts";

async function create(
  content: string | Uint8Array,
  ...options: string[]
): Promise<VerbRun & { readonly keys: string[] | undefined }> {
  const cwd = testFolder();
  writeFileSync(path.join(cwd, "keys"), content);
  const fake = new FakeDirectory();
  const argv = ["keyspace", "create", "demo", "--split-file", "keys", ...options];
  const run = await runVerb(fake, argv, { cwd });
  const ranges = fake.ranges.get("demo")?.slice(1);
  return { ...run, keys: ranges?.map(({ descriptor }) => bytesToHex(descriptor.span.startKey)) };
}

test.each([
  ["UTF-16", Buffer.from("\ufeffg\r\nü\r\n", "utf16le")],
  ["CR line ends", "g\rü\r"],
  ["blank lines", "\ng\n \nü\n\n\n"],
  ["two byte order marks and Ctrl-Z", "\ufeffg\n\ufeffü\n\x1a"],
])("a file with %s gives the same keys", async (_, content) => {
  const { err } = await create("g\nü\n");
  expect(err).not.toContain("warning");
  expect(await create(content)).toMatchObject({ exit: 0, err, keys: ["67", "c3bc"] });
});

test("bytes that are not UTF-8 are refused by their line, and no keyspace is created", async () => {
  const run = await create(Buffer.from("g\nü\n", "latin1"));
  expect(run).toMatchObject({ exit: 2, keys: undefined });
  expect(run.err).toMatch(/not UTF-8 text at line 2.*hex:/);
});

test.each([
  ["g \n", "6720", "line 1 has a space"],
  ['"g"\n', "226722", "line 1 has quotes"],
  ["\n#g\n", "2367", "line 2 has a leading #"],
  ["g\u200b\n", "67e2808b", "line 1 has an invisible"],
])("%j is kept as a key, with a warning", async (content, key, warning) => {
  const run = await create(content);
  expect(run.keys).toEqual([key]);
  expect(run.err).toContain(warning);
});

test("tokens may have spaces, quotes and comments around them", async () => {
  const run = await create('# tokens\n -1 \n"2",\n', "--kind", "hash");
  expect(run.keys).toEqual(["7fffffffffffffff", "8000000000000002"]);
});

test("reading stops after 10,000 keys", async () => {
  const run = await create(Array.from({ length: 10_001 }, (_, at) => `k${at}\n`).join(""));
  expect(run).toMatchObject({ exit: 2, keys: undefined });
  expect(run.err).toContain("more than 10000 keys");
});
