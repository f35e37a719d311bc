/** One test for each entry of table.ts, on one build that is installed from its tarball. */

import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Build, type Release, releasedBuild, TODAY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { installTools, Projects } from "./projects.ts";
import { SURROUNDINGS } from "./table.ts";
import { Trial } from "./trial.ts";

/** The first test of each package manager includes the installation. */
const INSTALL_TIMEOUT_MS = 600_000;

export function testSurroundings(version: Release | "today"): void {
  let build: Build;
  let projects: Projects;
  beforeAll(async () => {
    await installTools();
    build = version === "today" ? TODAY : await releasedBuild(version);
    projects = await Projects.of(build);
  }, INSTALL_TIMEOUT_MS);

  test.each(SURROUNDINGS.map((one) => [one.name, one] as const))(
    "%s",
    async (_name, { installer = "npm", by = [], nodeOptions = "", steps, faults }) => {
      const known = version === "today" ? {} : (faults?.[version] ?? {});
      const project = await projects.installedBy(installer);
      const cluster = await RealCluster.start(1, {}, { binaryOf: () => build.binary });
      const endpoint = cluster.endpoints.join();
      const trial = new Trial({ project, by, nodeOptions, endpoint, faults: known });
      onTestFinished(async ({ task }) => {
        if (task.result?.state === "fail") process.stdout.write(trial.output);
        await trial.cleanups.run();
      });

      for (const step of steps) await step(trial);

      const symptoms = Object.entries(known).map(([check, symptom]): [string, unknown] => [
        check,
        expect.stringMatching(symptom),
      ]);
      expect(trial.symptoms).toEqual(Object.fromEntries(symptoms));
    },
    INSTALL_TIMEOUT_MS,
  );
}
