import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Duty, type Found, judge, progressOf } from "./judge.ts";
import { PLANTED } from "./planted.ts";
import { ALL, NONE, ReplayedDisk, type Survival } from "./replayed-disk.ts";
import { parseTrace } from "./strace.ts";

const CREATE = '1 openat(AT_FDCWD, "/r/a", O_WRONLY|O_CREAT, 0666) = 3</r/a>';
const WRITE = '1 write(3</r/a>, "one", 3) = 3';
const RENAME = '1 rename("/r/a", "/r/b") = 0';

test("a sync does not cover a write that returned after it began", () => {
  const begun = [CREATE, WRITE, "2 fdatasync(3</r/a> <unfinished ...>", WRITE];
  expect(left(begun, NONE)).toEqual([]);
  expect(left([...begun, "2 <... fdatasync resumed>) = 0"], NONE)).toEqual(["a=one"]);
});

test("a file's sync does not keep its new name, nor a folder's sync its data", () => {
  expect(left([CREATE, WRITE, RENAME, "1 fsync(3</r/b>) = 0"], NONE)).toEqual(["a=one"]);
  expect(left([CREATE, WRITE, RENAME, "1 fsync(4</r>) = 0"], NONE)).toEqual(["b="]);
});

test("a call counts as far as it succeeded", () => {
  const calls = [CREATE, WRITE, '1 pwrite64(3</r/a>, "wl", 2, 1) = 1', "1 fsync(3</r/a>) = -1 EIO"];
  expect(left(calls, ALL)).toEqual(["a=owe"]);
  expect(left(calls, NONE)).toEqual([]);
});

/** Step 1 begins a term, step 3 is a vote, each of the others an entry. */
const EXPECTED = [0, 0, 1, 1, 2, 3, 4, 5].map((index, steps) => ({
  digest: String(steps),
  promised: [{ term: Math.min(steps, 1), votedFor: steps < 3 ? undefined : 1, index }],
}));
const holding = (steps: number): Found => ({ kind: "opened", digest: `${steps}`, isNew: false });

test.each<[string, Found, Duty, number, string]>([
  ["all that was told", holding(5), "open", 0, "whole"],
  ["a step that was under way", holding(6), "open", 0, "whole"],
  ["a step that was never submitted", holding(7), "keepPromises", 0, "violation"],
  ["a step lost to a crash", holding(4), "open", 0, "violation"],
  ["a step lost to rot", holding(4), "notice", 0, "violation"],
  ["a rolled-back entry of the last second", holding(4), "keepPromises", 4, "behind"],
  ["a rolled-back older entry", holding(3), "keepPromises", 4, "violation"],
  ["a rolled-back vote", holding(2), "keepPromises", 0, "violation"],
  ["a refusal of a sound disk", { kind: "flagged", what: "" }, "open", 0, "violation"],
  ["a refusal of a rotten disk", { kind: "flagged", what: "" }, "notice", 0, "flagged"],
  ["a process that aborts", { kind: "failed", what: "" }, "notice", 0, "violation"],
])("the judge knows %s", (_, found, duty, toldSecondAgo, verdict) => {
  const told = Array<string>(5).fill("told").toSpliced(toldSecondAgo, 0, "secondPassed");
  const progress = progressOf(["created", ...Array<string>(6).fill("submitted"), ...told]);
  expect(judge(found, duty, progress, EXPECTED).kind).toBe(verdict);
});

test("every planted fault has its one place in the source", () => {
  const stale = PLANTED.filter(({ file, from }) => {
    const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
    return source.split(from).length !== 2;
  });
  expect(stale).toEqual([]);
});

/** The files after these lines, whose strings are put in hexadecimal as strace does. */
function left(lines: readonly string[], survival: Survival): string[] {
  const hex = (text: string) => Buffer.from(text).toString("hex").replaceAll(/../g, "\\x$&");
  const trace = lines.join("\n").replaceAll(/(?<=["<])[\w/]+(?=[">])/g, hex);
  const disk = new ReplayedDisk();
  for (const call of parseTrace(trace, "/r")) disk.apply(call);
  return [...disk.image(survival)].map(([path, content]) => `${path}=${content.toString()}`);
}
