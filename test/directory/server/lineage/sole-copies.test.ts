// Every mistake with the disks of the servers and of one node, with one copy of each range.
import { expect, test } from "vitest";
import { commit, expectedHarms, mistakes } from "./mistakes.ts";

test.each(mistakes(1))(
  "servers $servers, directory $directory and store $store do only the harm that is listed",
  async (mistake) => {
    expect(await commit(mistake)).toEqual(expectedHarms(mistake));
  },
);
