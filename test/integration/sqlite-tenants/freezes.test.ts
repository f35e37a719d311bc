// An instance of the SQLite example is frozen just before it changes the shared folder, and wakes
// up when another has taken over. No lease check lies between, so only the folder can stop it.
import { readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { acquiredBy, type Hold, type Instance, prepare, type Site, startPair } from "./site.ts";

const TENANT = "quiet";

function sharedFiles({ shared }: Site): Record<string, string> {
  const home = path.join(shared, "0", TENANT);
  const files = readdirSync(home, { recursive: true, encoding: "utf8" });
  const contentOf = (file: string) => (statSync(file).isFile() ? readFileSync(file, "hex") : "");
  return Object.fromEntries(files.map((file) => [file, contentOf(path.join(home, file))]));
}

function freeze(site: Site, instance: Instance): void {
  site.fronts.delete(instance);
  instance.child.kill("SIGSTOP");
}

/** It deletes its own files only when it has finished whatever it was doing to a tenant. */
async function wake(instance: Instance, hold: Hold): Promise<void> {
  hold.resume();
  instance.child.kill("SIGCONT");
  await until(() => instance.localFiles().length === 0, "the deposed owner gives up", WAIT_MS);
}

test.each([
  { step: "writes a change", at: /^request writeFile .*\/quiet\//, before: 3, after: 2 },
  { step: "publishes a change", at: /^request link .*\/quiet\//, before: 3, after: 2 },
  { step: "publishes the next change", at: /^request link .*\/quiet\//, before: 3, after: 0 },
  { step: "publishes a trimmed change", at: /^request link .*\/quiet\//, before: 3, after: 200 },
  { step: "publishes a snapshot", at: /^request link .*\/quiet\/.*\.sqlite/, before: 99, after: 2 },
  { step: "trims", at: /^request unlink .*\/quiet\/.*\.json$/, before: 199, after: 2 },
])("an owner that is frozen before it $step changes nothing later", async (row) => {
  const pair = await startPair("--lease 4s");
  const { owner, site, successor } = pair;
  await site.write(TENANT, row.before);
  const preparation = await prepare(pair);
  const hold = await owner.holdAt(row.at);
  const answer = site.post(owner, TENANT, "frozen");
  await hold.reached();
  freeze(site, owner);
  preparation.resume();
  // A snapshot follows its last change, which is therefore durable although never acknowledged.
  if (row.before % 100 === 99) site.notes.get(TENANT)?.push("frozen");
  await until(() => acquiredBy(successor).tenants > 0, WAIT_MS);
  await site.write(TENANT, row.after);

  const files = sharedFiles(site);
  await wake(owner, hold);
  expect((await answer).outcome).not.toBe("201");
  const filesAfterwards = sharedFiles(site);
  await site.expectEveryNoteOnce();
  expect(filesAfterwards).toEqual(files);
});

test.each([
  { step: "reads the last epoch", at: /^acquired readdir .*\/quiet$/ },
  { step: "renames the folder", at: /^acquired rename .*\/quiet\// },
])("a successor that is frozen before it $step cannot take the tenant back", async ({ at }) => {
  const pair = await startPair("--lease 4s");
  const { site, successor } = pair;
  await site.write(TENANT, 3);
  const preparation = await prepare(pair);
  const hold = await successor.holdAt(at);
  preparation.resume();
  await hold.reached();
  freeze(site, successor);
  await site.startInstance();
  await site.write(TENANT, 2);

  const files = sharedFiles(site);
  await wake(successor, hold);
  expect(sharedFiles(site)).toEqual(files);
  await site.stop(successor, "SIGKILL");
  await site.write(TENANT, 2);
  await site.expectEveryNoteOnce();
});
