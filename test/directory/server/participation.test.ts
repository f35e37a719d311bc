import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Participation } from "../../../src/directory/server/process/participation.ts";
import { StorageError } from "../../../src/common/disk/errors.ts";
import { recordingLogger } from "../../integration/net/support.ts";
import { nextTurn } from "../../kit/virtual/time.ts";

const server = (id: number): ServerId => id as ServerId;

interface SetUp {
  readonly others?: readonly number[];
  readonly isAdmitted?: boolean;
  readonly isJoining?: boolean;
}

function setUp(options: SetUp = {}) {
  const { others = [2, 3], isAdmitted = false, isJoining = false } = options;
  const logger = recordingLogger();
  const writes: (() => void)[] = [];
  const distrusted: StorageError[] = [];
  const ends: string[] = [];
  const participation = new Participation({
    others: others.map(server),
    isJoining,
    isAdmitted,
    admit: () => new Promise((resolve) => writes.push(resolve)),
    logger,
    onDistrust: (error) => distrusted.push(error),
    onRemoved: () => ends.push("removed"),
  });
  return { participation, logger, writes, distrusted, ends };
}

const DISOWNED = new StorageError("disowned", { dir: "/data", what: "server 3 says so" });

test("a new server takes part once every other has remembered it, and that is durable", async () => {
  const { participation, writes } = setUp();
  expect(participation.abstention?.reason).toBe("notAdmitted");
  expect(participation.abstention?.details).toMatch(/start server 2 and server 3$/);
  participation.onRemembered(server(3));
  participation.onRemembered(server(3));
  participation.onRemembered(server(9));
  expect(participation.abstention?.details).toMatch(/start server 2$/);
  expect(writes.length).toBe(0);
  participation.onRemembered(server(2));
  expect(participation.abstention?.reason).toBe("notAdmitted");
  writes[0]?.();
  await nextTurn();
  expect(participation.abstention).toBeUndefined();
  participation.onRemembered(server(2));
  expect(writes.length).toBe(1);
});

test("a server that was admitted before takes part at once, and writes nothing", () => {
  const { participation, writes } = setUp({ isAdmitted: true });
  expect(participation.abstention).toBeUndefined();
  participation.onRemembered(server(2));
  expect(writes.length).toBe(0);
});

test("a server without others is admitted by itself", async () => {
  const { participation, writes } = setUp({ others: [] });
  writes[0]?.();
  await nextTurn();
  expect(participation.abstention).toBeUndefined();
});

test("a store that is distrusted takes no part for good: one line says why, the first time", async () => {
  const { participation, logger, writes, distrusted } = setUp();
  participation.distrustStore(DISOWNED);
  participation.distrustStore(new StorageError("damaged", { dir: "/data", what: "another" }));
  for (const id of [2, 3]) participation.onRemembered(server(id));
  writes[0]?.();
  await nextTurn();
  expect(participation.distrust).toBe(DISOWNED.message);
  expect(participation.abstention).toEqual({ reason: "disowned", details: DISOWNED.message });
  expect(distrusted).toEqual([DISOWNED]);
  expect(logger.lines.filter(({ level }) => level === "error")).toEqual([
    {
      level: "error",
      event: "quarantined",
      fields: { reason: "disowned", problem: DISOWNED.message },
    },
  ]);
});

test("a server that is told of its removal ends its part, and is told once", () => {
  const { participation, logger, ends } = setUp({ isAdmitted: true });
  participation.removed();
  participation.removed();
  expect(ends).toEqual(["removed"]);
  expect(participation.abstention?.reason).toBe("removed");
  expect(logger.lines.map(({ event }) => event)).toEqual(["removed"]);
});

test("a store that was distrusted when it was opened never takes part", () => {
  const participation = Participation.none(DISOWNED, recordingLogger());
  expect(participation.abstention?.reason).toBe("disowned");
});

test("a server that joins takes part once one other has remembered its store (law 30)", async () => {
  const { participation, writes } = setUp({ others: [1, 2, 3], isJoining: true });
  expect(participation.abstention?.details).toMatch(/cadastre cluster add/);
  participation.onRemembered(server(2));
  participation.onRemembered(server(3));
  expect(writes).toHaveLength(1);
  writes[0]?.();
  await Promise.resolve();
  await Promise.resolve();
  expect(participation.abstention).toBeUndefined();
});
