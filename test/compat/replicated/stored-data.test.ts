// What the last release stored (../counters) opens and restores whole.
import { afterEach, expect, test } from "vitest";
import { hexToBytes } from "../../../src/common/base/bytes.ts";
import { decodeToken } from "../../../src/directory/server/features/heartbeat/token.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { there } from "../../there.ts";
import { BASE_PORT_0_5, COUNTERS_DATA_0_5, type Recorded } from "../counters/counters.ts";
import { resumeToken } from "../counters/heartbeat.ts";
import {
  expectedIn,
  expectEveryIdReplayed,
  open,
  type Recording,
  testArchive,
  testRecording,
} from "./stored-data.ts";

const RECORDING: Recording = {
  data: COUNTERS_DATA_0_5,
  basePort: BASE_PORT_0_5,
  groups: [1, 1, 1, 1, 1, 1, 1],
  expectWhole: expectEveryIdReplayed,
};

afterEach(cleanUp);

testRecording(RECORDING);
testArchive(COUNTERS_DATA_0_5);

test("a Heartbeat node goes on with its token of form 1, and does not register again", async () => {
  const hex = there(expectedIn<Recorded>(COUNTERS_DATA_0_5).token);
  const recorded = there(decodeToken(hexToBytes(hex)));
  expect(hex).toMatch(/^01/);
  expect(recorded.cursors).toHaveLength(1);
  const { cluster } = await open(RECORDING, "dev", []);
  const next = there(decodeToken(await resumeToken(there(cluster.endpoints[0]), hex)));
  expect(next.incarnation).toBe(recorded.incarnation);
  expect(next.cursors[0]?.sequence).toBeGreaterThan(there(recorded.cursors[0]).sequence);
});
