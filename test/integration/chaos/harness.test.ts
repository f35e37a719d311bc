// Chaos itself: liars that must be found, and what its command says when it is not understood or
// stopped. It runs alone: starved of the processor, the second owner may go unaccused.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { z } from "zod";
import { PLANTED } from "../../chaos/faults/planted.ts";
import { BOOTSTRAP } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

const Accusations = z.object({ violations: z.array(z.object({ check: z.string() })) });

function run(folder: string, ...args: string[]) {
  return start(BOOTSTRAP, ["chaos", ...args], { env: { TMPDIR: folder } });
}

test("a stale server, a lost grant and a second owner, planted among the honest, are accused", async () => {
  const jsonFile = path.join(freshFolder(), "report.json");
  const liars = Object.keys(PLANTED).flatMap((name) => ["--plant", name]);
  const how = ["--minutes", "0.2", "--only", "leader-moved", "--json", jsonFile];
  const chaos = run(freshFolder(), ...how, ...liars);
  expect((await chaos.ended).code, chaos.output()).toBe(1);
  const { violations } = Accusations.parse(JSON.parse(readFileSync(jsonFile, "utf8")));
  const accused = new Set(violations.map(({ check }) => check));
  const message = `accused: ${[...accused].join(", ")}\n${chaos.output()}`;
  expect(accused, message).toEqual(new Set([...Object.values(PLANTED), "linearizable"]));
});

test("a signal in the middle of it ends the servers and leaves nothing behind", async () => {
  const temporary = freshFolder();
  const only = ["--only", "held-up", "--only", "server-replaced"];
  // With this seed the fault comes at once; with others after up to eight seconds.
  const chaos = run(temporary, "--minutes", "5", "--seed", "20", ...only);
  await chaos.says("round 1 of 5");
  await chaos.says("held-up for ");
  chaos.child.kill("SIGINT");
  expect((await chaos.ended).code).toBe(130);
  expect(readdirSync(temporary)).toEqual([]);
});

test("a command line that is not understood starts nothing", async () => {
  const temporary = freshFolder();
  const chaos = run(temporary, "--only", "no-such-fault");
  expect((await chaos.ended).code).toBe(2);
  expect(chaos.stderr()).toContain("there is no fault no-such-fault");
  expect(readdirSync(temporary)).toEqual([]);
});
