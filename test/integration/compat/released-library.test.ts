// The libraries of the first and the last release, against today's servers.
import { describe } from "vitest";
import { LAST_RELEASE, RELEASES } from "../../kit/processes/builds.ts";
import { testReleasedLibrary } from "./released-library.ts";

describe.each([RELEASES[0], LAST_RELEASE])("release %s", (release) => {
  testReleasedLibrary(release);
});
