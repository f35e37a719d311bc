// Nodes keep their colours, and a few nodes never share one.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  COLOURS,
  type Paints,
  paintsToText,
  REMEMBERED_MAX,
  textToPaints,
  withPaints,
} from "../../../src/directory/console/model/paints.tsx";
import { there } from "../../kit/there.ts";

const NONE: Paints = new Map();
const podNames = fc.stringMatching(/^web-7d9f8b6c5-[b-z2-9]{5}$/);

function listed(ids: readonly string[], sessionOpen = true) {
  return ids.map((nodeId) => ({ nodeId, sessionOpen }));
}

function colourCount(paints: Paints, ids: readonly string[]): number {
  return new Set(ids.map((id) => there(paints.get(id)) % COLOURS)).size;
}

test.each(["n1 n2 n3", "node-0 node-1 node-2 node-3", "h1 h2", "a b c", "db-8 db-9 db-10"])(
  "%s get different colours, which are the same in every browser",
  (names) => {
    const ids = names.split(" ");
    const paints = withPaints(NONE, listed(ids));
    expect(colourCount(paints, ids)).toBe(ids.length);
    for (const id of ids) expect(withPaints(NONE, listed([id])).get(id)).toBe(paints.get(id));
  },
);

test("seven pods get seven plain colours, however many dead ones are listed", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(podNames, { minLength: 7, maxLength: 40 }), (ids) => {
      const running = ids.slice(0, 7);
      const paints = withPaints(NONE, [...listed(ids.slice(7), false), ...listed(running)]);
      expect(new Set(running.map((id) => paints.get(id)))).toEqual(new Set([0, 1, 2, 3, 4, 5, 6]));
    }),
  );
});

test("a rolling update changes no pod's colour and repeats none, with a reload at each step", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(podNames, { minLength: 20, maxLength: 30 }), (ids) => {
      let before = NONE;
      for (let at = 0; at + 4 <= ids.length; at++) {
        const running = ids.slice(at, at + 4);
        const paints = withPaints(textToPaints("c", paintsToText("c", before)), listed(running));
        expect(colourCount(paints, running)).toBe(4);
        expect([...paints].slice(0, before.size)).toEqual([...before]);
        before = paints;
      }
    }),
  );
});

test("patterns tell 21 nodes apart", () => {
  const ids = Array.from({ length: 21 }, (_, at) => `rack${at}-1`);
  expect(new Set(withPaints(NONE, listed(ids)).values()).size).toBe(21);
});

test("only so many nodes are remembered, and a listed one is never forgotten", () => {
  let paints = withPaints(NONE, listed(["old"]));
  for (let round = 0; round < 5; round++) {
    const ids = Array.from({ length: 900 }, (_, at) => `r${round}-${at}`);
    paints = withPaints(paints, listed(["old", ...ids]));
  }
  expect(paints.size).toBe(REMEMBERED_MAX);
  expect([...paints.keys()][0]).toBe("old");
});

test.each([undefined, "{", "7", '["c",7]', '["c",[["n1",99]]]', '["other",[["n1",1]]]'])(
  "the stored text %s holds no paints",
  (text) => expect(textToPaints("c", text).size).toBe(0),
);
