// Upgrades of the Helm chart against a real API server and StatefulSet controller. There is no
// kubelet, so the test itself says which pods are ready.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { ControlPlane } from "./control-plane.ts";

const CHART = path.join(ROOT, "deploy/helm/cadastre");
const TEST_MS = 480_000;
/** The controller deletes a pod within some milliseconds of deciding to. */
const QUIET_MS = 2_000;

interface Pod {
  readonly spec: { readonly containers: readonly { readonly image: string }[] };
}

class Release {
  readonly plane: ControlPlane;

  constructor(plane: ControlPlane) {
    this.plane = plane;
  }

  /** Three ready pods with the image tag 1. */
  static async install(plane: ControlPlane, chart: string, flags: string[] = []): Promise<Release> {
    const release = new Release(plane);
    await plane.kubectl("create namespace prod");
    await outputOf(plane.run("helm", "install", "cadastre", chart, "--set=image.tag=1", ...flags));
    await release.untilTags("1 1 1");
    for (const pod of [0, 1, 2]) await release.setReady(pod, true);
    return release;
  }

  upgrade(...values: string[]): Promise<string> {
    const sets = values.map((value) => (value.startsWith("--") ? value : `--set=${value}`));
    return outputOf(
      this.plane.run("helm", "upgrade", "cadastre", CHART, "--reuse-values", ...sets),
    );
  }

  /** The change is dated back, so that `minReadySeconds` have passed. */
  async setReady(pod: number, isReady: boolean): Promise<void> {
    const ready = { type: "Ready", status: isReady ? "True" : "False" };
    const conditions = [{ ...ready, lastTransitionTime: "2020-01-01T00:00:00Z" }];
    const patch = JSON.stringify({ status: { phase: "Running", conditions } });
    await this.plane.kubectl(`patch pod cadastre-${pod} --subresource=status -p ${patch}`);
  }

  async tags(): Promise<string> {
    const { items } = await this.plane.get<{ items: Pod[] }>("pods");
    return items.map(({ spec }) => spec.containers[0]?.image.split(":")[1]).join(" ");
  }

  untilTags(tags: string): Promise<void> {
    return until(async () => (await this.tags()) === tags, `the pods run ${tags}`, WAIT_MS);
  }

  async expectToStay(tags: string): Promise<void> {
    await quietWindow(QUIET_MS);
    expect(await this.tags()).toBe(tags);
  }
}

/** Up to 0.6.0, the chart left the strategy to the API server's default. */
function chartWithoutStrategy(): string {
  const folder = freshFolder();
  cpSync(CHART, folder, { recursive: true });
  const file = path.join(folder, "templates/statefulset.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replaceAll(/^ *updateStrategy: .*$/gm, ""));
  return folder;
}

test.each([
  ["this chart", () => CHART, []],
  ["an older chart", chartWithoutStrategy, []],
  ["an older chart, applied as Helm 3 does", chartWithoutStrategy, ["--server-side=false"]],
])(
  "on a release of %s, no upgrade restarts a server while another is down",
  async (_, chart, flags) => {
    const release = await Release.install(await ControlPlane.start(), chart(), flags);
    await release.setReady(0, false);
    const refusal = await release.upgrade("image.tag=2").catch(String);
    expect(refusal).toMatch(/cadastre-0 is not ready.*--set repairRevision=2/);

    const asked = ["repairRevision=2", ...(refusal.match(/--server-side=false/) ?? [])];
    expect(await release.upgrade("image.tag=2", ...asked)).toContain("Delete the pods");
    await release.expectToStay("1 1 1");
    await release.plane.kubectl("delete pod cadastre-0");
    await release.untilTags("2 1 1");
    // Helm has kept the override among the values.
    await expect(release.upgrade()).rejects.toThrow(/cadastre-0 is not ready.*repairRevision=3/);

    await release.setReady(0, true);
    expect(await release.upgrade()).not.toContain("Delete the pods");
    await release.untilTags("2 1 2");
    await expect(release.upgrade("image.tag=3")).rejects.toThrow("cadastre-2 is not ready");
    await release.expectToStay("2 1 2");
    await release.setReady(2, true);
    await release.untilTags("2 2 2");
  },
  TEST_MS,
);

test(
  "a pod that an upgrade adds or removes need not be ready, and one that is stopping is down",
  async () => {
    const release = await Release.install(await ControlPlane.start(), CHART);
    await release.upgrade("replicas=4");
    await release.untilTags("1 1 1 1");
    await release.upgrade("replicas=3");
    await release.untilTags("1 1 1");

    const finalizers = JSON.stringify({ metadata: { finalizers: ["example.com/stopping"] } });
    await release.plane.kubectl(`patch pod cadastre-1 -p ${finalizers}`);
    await release.plane.kubectl("delete pod cadastre-1 --wait=false");
    await release.setReady(2, false);
    await expect(release.upgrade()).rejects.toThrow("cadastre-1, cadastre-2 are not ready");
  },
  TEST_MS,
);
