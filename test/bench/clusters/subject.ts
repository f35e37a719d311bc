/** The build that this process measures: today's, or the release that `--vs` has given it. */

import { connect as connectToday } from "../../../src/library/client/grpc/index.ts";
import { type Build, buildAt, moduleOf, TODAY } from "../../kit/processes/builds.ts";

/** The environment variable that holds the folder of a release's build. */
export const RELEASE_VARIABLE = "BENCH_RELEASE_ROOT";

const releaseRoot = process.env[RELEASE_VARIABLE];

export const IS_TODAY: boolean = releaseRoot === undefined;
export const SUBJECT: Build = releaseRoot === undefined ? TODAY : buildAt(releaseRoot);

/** The subject's `cadastre/client`, under today's types. */
export const connect: typeof connectToday = IS_TODAY
  ? connectToday
  : moduleOf<{ connect: typeof connectToday }>(SUBJECT, "client/grpc/index.js").connect;
