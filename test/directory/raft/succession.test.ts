/** Which entry opens the term of a replica that was told to stand (R25). */

import { expect, test } from "vitest";
import type { Term } from "../../../src/common/base/brands.ts";
import { CheckedCore, heartbeat, preVoteReply, voteReply } from "./checked-core.ts";

/** A candidate of term 2. */
function toldToStand(): CheckedCore {
  const core = new CheckedCore({});
  core.receive(2, heartbeat({ term: 1 }));
  core.receive(2, { kind: "timeoutNow", term: 1 as Term });
  core.persistAll();
  return core;
}

function openingKind(core: CheckedCore, term: number): string | undefined {
  return core.receive(3, voteReply({ term, granted: true })).persist?.entries[0]?.kind;
}

test("who wins the election that it was told to begin opens its term with a succession", () => {
  expect(openingKind(toldToStand(), 2)).toBe("succession");
});

test("who wins only a later election opens it with a noop: there was no leader for long", () => {
  const core = toldToStand();
  core.campaign();
  core.receive(3, preVoteReply({ term: 2, granted: true }));
  core.persistAll();
  expect(openingKind(core, 3)).toBe("noop");
});
