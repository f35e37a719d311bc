// What release 0.6.0 stored (../counters) opens and restores whole.
import { afterEach } from "vitest";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { BASE_PORT_0_6, COUNTERS_DATA_0_6 } from "../counters/counters.ts";
import {
  expectEveryIdReplayed,
  type Recording,
  testArchive,
  testRecording,
  testToken,
} from "./stored-data.ts";

const RECORDING: Recording = {
  data: COUNTERS_DATA_0_6,
  basePort: BASE_PORT_0_6,
  groups: [1, 1, 1, 1, 1, 1, 1],
  expectWhole: expectEveryIdReplayed,
};

afterEach(cleanUp);

testRecording(RECORDING);
testArchive(COUNTERS_DATA_0_6);

testToken(RECORDING, 2);
