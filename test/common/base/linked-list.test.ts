import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Link, LinkedList } from "../../../src/common/base/collections/linked-list.ts";

test("a list holds what a Set would, even if a link is removed twice or after a shift", async () => {
  const step = fc.oneof(fc.constantFrom("push" as const, "push", "shift"), fc.nat(8));
  await fc.assert(
    fc.property(fc.array(step, { minLength: 30 }), (steps) => {
      const [list, model, links] = [new LinkedList<number>(), new Set<unknown>(), [] as Link[]];
      for (const one of steps) {
        if (one === "push") model.add(links.push(list.push(links.length)) - 1);
        else if (one === "shift") {
          const [oldest] = model;
          expect(list.shift()).toBe(oldest);
          model.delete(oldest);
        } else {
          links[one]?.remove();
          model.delete(one);
        }
        const all = [...model];
        expect([list.toArray(), list.first, list.isEmpty]).toEqual([all, all[0], all.length === 0]);
      }
    }),
  );
});
