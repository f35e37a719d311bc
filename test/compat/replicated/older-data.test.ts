// What releases 0.2.0 (./data), 0.3.0 and 0.4.0 (../counters) stored opens and restores whole. All
// have the same server address, so their tests share a file and run in turn.
import { afterEach, describe, test } from "vitest";
import { releasedBuild } from "../../kit/processes/builds.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import {
  Counters,
  COUNTERS_DATA,
  COUNTERS_DATA_0_4,
  SOLE,
  throughRoutes,
} from "../counters/counters.ts";
import { BASE_PORT, DATA } from "./contents.ts";
import {
  expectCounting,
  expectEveryCopyWhole,
  expectEveryIdReplayed,
  newCluster,
  testArchive,
  testRecording,
} from "./stored-data.ts";

afterEach(cleanUp);

describe.each([
  { release: "0.2.0", data: DATA, groups: [1, 1, 2, 2], expectWhole: expectEveryCopyWhole },
  {
    release: "0.3.0",
    data: COUNTERS_DATA,
    groups: [1, 1, 1, 1],
    expectWhole: expectEveryIdReplayed,
  },
  {
    release: "0.4.0",
    data: COUNTERS_DATA_0_4,
    groups: [1, 1, 1, 1, 1, 1, 1],
    expectWhole: expectEveryIdReplayed,
  },
])("release $release", (recording) => testRecording({ ...recording, basePort: BASE_PORT }));

describe("release 0.4.0", () => testArchive(COUNTERS_DATA_0_4));

// The recorded data of 0.3.0 has replicas only, which could hide a store that opens empty.
test("the sole copies of a killed node of 0.3.0 open whole, also at the second start", async () => {
  const { cadastre, nodes } = await newCluster();
  await nodes.start("a", await releasedBuild("0.3.0"));
  await cadastre.ensureKeyspace(SOLE, { partitions: 2, data: "local", replicas: 1 });
  const [counters, send] = [new Counters(), throughRoutes(await cadastre.routes(SOLE))];
  await counters.incrementEach(send);
  for (let starts = 0; starts < 2; starts++) {
    await nodes.stop("a", "SIGKILL");
    await nodes.start("a");
    await expectCounting(counters, send);
  }
});
