// Flask under gunicorn, with a write-through cache: no acknowledged write is lost or doubled.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { scriptPath } from "../../kit/processes/builds.ts";
import { versionLine } from "../../kit/processes/child.ts";
import { testChanges } from "./changes.ts";
import { Deployment, KEYS } from "./deployment.ts";
import { flagsFor } from "./guide.ts";

const APPS = scriptPath("sidecar-software/apps");
/** Python would write its compiled files into the checkout. */
process.env["PYTHONDONTWRITEBYTECODE"] = "1";
if (versionLine("gunicorn", ["--check-config", "--chdir", APPS, "ledger:app"]) === undefined) {
  throw new Error("gunicorn cannot load a Flask app: install Debian's gunicorn and python3-flask");
}

const deployment = await Deployment.start({
  flags: flagsFor("Flask under gunicorn"),
  // By itself gunicorn reads PORT but not HOST, and listens on every interface.
  command: ["sh", "-c", 'exec gunicorn --bind "$HOST:$PORT" --pythonpath "$0" ledger:app', APPS],
});
const acknowledged: { tenant: string; entry: string; position: number }[] = [];

async function ask(tenant: string, options?: RequestInit): Promise<unknown> {
  const url = `http://${deployment.nginx.address}/tenants/${tenant}/entries`;
  const response = await fetch(url, options);
  if (response.ok) return response.json();
  throw new Error(`${response.status} ${await response.text()}`);
}

testChanges(deployment, {
  pauseMs: 300,
  use: async (tenant) => {
    const entry = randomUUID();
    const [headers, body] = [{ "content-type": "application/json" }, JSON.stringify(entry)];
    const position = Number(await ask(tenant, { method: "POST", headers, body }));
    acknowledged.push({ tenant, entry, position });
    expect(await ask(tenant)).toContain(entry);
  },
  check: () => {
    for (const tenant of KEYS) {
      const file = path.join(deployment.folder, `${tenant}.json`);
      const entries = JSON.parse(readFileSync(file, "utf8")) as string[];
      const writes = acknowledged.filter((write) => write.tenant === tenant);
      expect(writes.filter(({ entry, position }) => entries[position] !== entry)).toEqual([]);
      expect(entries).toEqual([...new Set(entries)]);
    }
  },
});

test("the changes have brought keys back to a process that had cached them", () => {
  expect(deployment.log).toContain("keys have come back from another instance");
});
