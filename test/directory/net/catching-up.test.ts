/**
 * A real leader brings a real follower up through the send queue, over a link that takes several
 * heartbeats for each frame. The queue may reorder and drop; it must not make Raft go in circles.
 */

import { expect, test } from "vitest";
import { SendQueue } from "../../../src/directory/net/stream/send-queue.ts";
import { DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import { ENTRY_OVERHEAD_BYTES } from "../../../src/directory/raft/types.ts";
import { envelopeBytes } from "../../../src/directory/net/wire/peer.ts";
import { append } from "../../integration/net/support.ts";
import { CheckedCore, heartbeatReply, leaderWith, replica } from "../raft/checked-core.ts";

const WINDOW = 16;
const APPEND_ENTRIES = 10;
const APPENDS = 3 * WINDOW;
const APPEND_BYTES = envelopeBytes(append(1, Array<number>(APPEND_ENTRIES).fill(0)));

/** How many appends with entries have travelled when the follower has the log; Infinity: never. */
function appendsSent(link: {
  readonly frameTicks: number;
  readonly queuedAppends: number;
}): number {
  const bounds = {
    inflightMessagesMax: WINDOW,
    appendBytesMax: APPEND_ENTRIES * ENTRY_OVERHEAD_BYTES,
  };
  const leader = leaderWith({ entryTerms: Array(APPENDS * APPEND_ENTRIES - 1).fill(1) }, bounds);
  const follower = new CheckedCore({}, { self: replica(2) });
  const queue = new SendQueue({
    ...DEFAULT_TUNING,
    frameBytesMax: APPEND_BYTES,
    mixedBulkBytesMax: APPEND_BYTES / 2,
    bulkBytesMax: link.queuedAppends * APPEND_BYTES,
  });
  const send = ({ sendNow }: Output): void => {
    const { group, self: from } = leader.config;
    for (const { to, message } of sendNow) if (to === 2) queue.push({ group, from, to, message });
  };
  let sent = 0;
  for (let frames = 0; frames < 20 * APPENDS; frames++) {
    const frame = queue.takeFrame().map(({ message }) => message);
    const appends = frame.filter((one) => one.kind === "appendEntries" && one.entries.length > 0);
    sent += appends.length;
    for (let tick = 0; tick < (appends.length > 0 ? link.frameTicks : 1); tick++) {
      send(leader.tick());
      send(leader.receive(3, heartbeatReply({ term: leader.status.term, round: 0 })));
    }
    const outputs = [...frame.map((one) => follower.receive(1, one)), ...follower.persistAll()];
    const answers = outputs.flatMap((output) => [...output.sendNow, ...output.sendAfterPersist]);
    for (const { message } of answers) send(leader.receive(2, message));
    if (follower.status.lastIndex === leader.status.lastIndex) return sent;
  }
  return Infinity;
}

test.each([1, 2, 5])("a log travels once, though a frame takes %i heartbeats", (frameTicks) => {
  // One more: the first probe is refused.
  expect(appendsSent({ frameTicks, queuedAppends: 2 * WINDOW })).toBeLessThanOrEqual(APPENDS + 1);
});

test.each([WINDOW - 1, WINDOW / 2, 2])(
  "a queue that holds only %i appends of a window costs each one more journey at most",
  (queuedAppends) => {
    expect(appendsSent({ frameTicks: 2, queuedAppends })).toBeLessThanOrEqual(2 * APPENDS);
  },
);
