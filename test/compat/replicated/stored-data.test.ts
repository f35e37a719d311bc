// What the last release stored (../counters) opens and restores whole.
import { afterEach } from "vitest";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { BASE_PORT_0_7, COUNTERS_DATA_0_7 } from "../counters/counters.ts";
import {
  expectEveryIdReplayed,
  type Recording,
  testArchive,
  testRecording,
  testStateArchive,
  testToken,
} from "./stored-data.ts";

const RECORDING: Recording = {
  data: COUNTERS_DATA_0_7,
  basePort: BASE_PORT_0_7,
  groups: Array<number>(10).fill(1),
  expectWhole: expectEveryIdReplayed,
};

afterEach(cleanUp);

testRecording(RECORDING);
testArchive(COUNTERS_DATA_0_7);
testStateArchive(COUNTERS_DATA_0_7);

testToken(RECORDING, 2);
