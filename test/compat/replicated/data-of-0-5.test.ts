// What release 0.5.0 stored (../counters) opens and restores whole.
import { afterEach } from "vitest";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { BASE_PORT_0_5, COUNTERS_DATA_0_5 } from "../counters/counters.ts";
import {
  expectEveryIdReplayed,
  type Recording,
  testArchive,
  testRecording,
  testToken,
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

testToken(RECORDING, 1);
