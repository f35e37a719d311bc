// The SQLite example with more tenants than its process may open files.
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { acquiredBy, type Instance, Site } from "./site.ts";

const TENANTS = Array.from({ length: 1_100 }, (_, at) => `t${at}`);

function limited(instance: Instance): Instance {
  execFileSync("prlimit", ["--nofile=1024", `--pid=${instance.child.pid}`]);
  return instance;
}

test("1,100 tenants are written and handed over within 1,024 open files", async () => {
  const site = await Site.start("--partitions 1");
  const owner = limited(await site.startInstance());
  for (let at = 0; at < TENANTS.length; at += 50)
    await Promise.all(TENANTS.slice(at, at + 50).map((tenant) => site.write(tenant, 1)));
  const successor = limited(await site.startSuccessor());
  expect(await site.stop(owner, "SIGTERM")).toBe(0);
  await successor.says("acquired ");
  expect(acquiredBy(successor).tenants).toBe(TENANTS.length);
  for (const tenant of TENANTS) expect(await site.read(tenant)).toEqual([`${tenant}-1`]);
  expect(owner.output() + successor.output()).not.toMatch(/EMFILE|tenant t\d+:/);
}, 300_000);
