// Every mistake with the disks of the servers and of one node, with three copies of each range.
import { expect, test } from "vitest";
import { commit, expectedHarms, mistakes } from "./mistakes.ts";

test.each(mistakes(3))(
  "servers $servers, directory $directory and store $store do only the harm that is listed",
  async (mistake) => {
    expect(await commit(mistake)).toEqual(expectedHarms(mistake));
  },
);
