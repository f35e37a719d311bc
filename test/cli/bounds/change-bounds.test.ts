// Asking the owner of a range for other bounds, and what can come between.
import { expect, test } from "vitest";
import type { Revision } from "../../../src/common/base/brands.ts";
import { changeBounds, type ChangedBounds } from "../../../src/cli/verbs/bounds/change-bounds.ts";
import type {
  BoundsWish,
  Descriptor,
  GetRangeAnswer,
  RangeRecord,
} from "../../../src/common/wire/api.ts";
import { record, type RecordFields } from "../../library/client/support.ts";

const WAIT_MS = 500;
const wish = (revision: number, refusal?: string): BoundsWish => {
  return { revision: revision as Revision, splitKey: undefined, refusal };
};

const range = (fields: RecordFields, wished?: BoundsWish): RangeRecord => {
  return { ...record({ id: "r1", ...fields }), wish: wished };
};

/** A directory that shows the range as it is at each look; the last picture stays. */
async function ask(
  looks: readonly RangeRecord[],
  answers: readonly (RangeRecord | "done")[],
): Promise<{ outcome: ChangedBounds | string; sent: string[]; notes: string[] }> {
  const [pictures, replies] = [[...looks], [...answers]];
  const sent: string[] = [];
  const notes: string[] = [];
  const getRange = () => {
    const shown = (pictures.length > 1 ? pictures.shift() : pictures[0]) as RangeRecord;
    return Promise.resolve({ range: shown } as GetRangeAnswer);
  };
  const send = ({ epoch, owner }: Descriptor, atOnce: boolean) => {
    sent.push(`${owner?.nodeId}@${epoch}${atOnce ? " at once" : ""}`);
    const reply = replies.shift();
    if (reply === undefined) throw new Error("one more attempt than expected");
    const isWished = reply !== "done";
    const ranges = [isWished ? reply : range({ epoch, end: "m" })];
    return Promise.resolve({ isWished, ranges } as never);
  };
  const world = { sleep: () => Promise.resolve() };
  const context = { note: (line: string) => notes.push(line) };
  const left = range({ epoch: 5, node: "n1" }).descriptor;
  const directory = { getRange };
  const outcome = await changeBounds(
    { client: { directory }, context, world },
    { left, send },
    { wait: WAIT_MS },
    {},
  ).catch((error: unknown) => (error as Error).message);
  return { outcome, sent, notes };
}

const MINE = range({ epoch: 5, node: "n1" }, wish(7));

test("a new owner is asked as the old one was", async () => {
  const taken = range({ epoch: 8, node: "n2" });
  const agreed = range({ epoch: 8, node: "n2", end: "m" });
  const { notes, outcome, sent } = await ask(
    [MINE, taken, agreed],
    [MINE, { ...taken, wish: wish(9) }],
  );
  expect(sent).toEqual(["n1@5", "n2@8"]);
  expect(notes).toEqual(["Asked n1, which owns the range.", "Asked n2, which owns the range."]);
  expect(outcome).toEqual({ left: agreed, owner: "agreed" });
});

test("a range that has lost its owner is changed without anybody's word", async () => {
  const { outcome, sent } = await ask([MINE, range({ epoch: 5 })], [MINE, "done"]);
  expect(sent).toEqual(["n1@5", "undefined@5"]);
  expect(outcome).toMatchObject({ owner: "unasked" });
});

test("an owner that says nothing is not waited for longer than asked", async () => {
  const { notes, outcome, sent } = await ask([MINE], [MINE, "done"]);
  expect(sent).toEqual(["n1@5", "n1@5 at once"]);
  expect(notes.at(-1)).toBe("n1 did not answer within 500ms; continuing without its approval.");
  expect(outcome).toMatchObject({ owner: "silent" });
});

test("a refusal is the owner's, and somebody else's wish is not overruled", async () => {
  const refused = await ask([{ ...MINE, wish: wish(7, "copying") }], [MINE]);
  expect(refused.outcome).toBe("n1 refuses: copying");
  const overtaken = await ask([{ ...MINE, wish: wish(8) }], [MINE]);
  expect(overtaken.outcome).toBe("range r1: a newer split or merge request replaced this one");
});
