// The libraries of the releases between the first and the last, against today's servers.
import { describe } from "vitest";
import { RELEASES } from "../../kit/processes/builds.ts";
import { testReleasedLibrary } from "./released-library.ts";

describe.each(RELEASES.slice(1, -1))("release %s", (release) => {
  testReleasedLibrary(release);
});
