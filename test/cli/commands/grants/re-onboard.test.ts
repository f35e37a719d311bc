// `cadastre node re-onboard`: a node begins anew with ranges whose data it does not have, and only
// when somebody says that they may be lost.
import { expect, test } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import { FakeDirectory } from "../fake-directory.ts";
import { runVerb } from "../run-verb.ts";

/** Node n1 has given up one of three unowned ranges as untrusted. */
function demo(): FakeDirectory {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", ["g", "m"]);
  fake.addNode("n1");
  fake.distrust("1.102.1", "n1");
  fake.services.moves.acceptStore = () =>
    Promise.resolve(ok({ header: fake.header(), storeId: undefined }));
  fake.services.moves.previewLoss = () =>
    Promise.resolve(ok({ header: fake.header(), fallbacks: [] }));
  return fake;
}

test("without --yes nothing is granted, and it says what may be lost", async () => {
  const fake = demo();
  const run = await runVerb(fake, ["node", "re-onboard", "n1"]);
  expect(run.exit).toBe(4);
  expect(run.err).toContain("n1 would start over with 1 range");
  expect(fake.grantRequests).toEqual([]);
});

test("what the node gave up is granted to it, to begin with what it has", async () => {
  const fake = demo();
  const run = await runVerb(fake, ["node", "re-onboard", "n1", "--yes"]);
  expect(run).toMatchObject({ exit: 0, out: "n1 starts over with 1 range.\n", err: "" });
  expect(fake.grantRequests).toMatchObject([
    { reOnboard: true, onlyUnowned: true, items: [{ rangeId: "1.102.1", nodeId: "n1" }] },
  ]);
});

test("a range that is named is re-onboarded, whoever gave it up", async () => {
  const fake = demo();
  const argv = ["node", "re-onboard", "n1", "--range", "1.102.0", "--yes", "-o", "json"];
  const run = await runVerb(fake, argv);
  expect(run.json()).toEqual({ nodeId: "n1", rangeIds: ["1.102.0"] });
});

test("untrusted ranges show in the status, the list of nodes and the explanation of the range", async () => {
  const fake = demo();
  expect((await runVerb(fake, ["node", "list"])).out).toMatch(/n1 .* 0, 1 untrusted/);
  expect((await runVerb(fake, ["status"])).out).toContain("1 storage node; 1 range untrusted");
  const explained = await runVerb(fake, ["explain", "range", "1.102.1"]);
  expect(explained.out).toContain("n1 was granted it and gave it up");
  expect(explained.out).toContain("cadastre node re-onboard n1 --range 1.102.1 --yes");
});
