// The systemd unit: checked by systemd-analyze, and its command line run with the example
// configuration. systemd does not run it, so its sandbox is not exercised.
import { readFileSync } from "node:fs";
import path from "node:path";
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { there } from "../../there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { Stage, tool } from "./stage.ts";

const UNIT = path.join(ROOT, "deploy/systemd/cadastre.service");

test("systemd knows every directive, and rates the unit's exposure at most 2 of 10", () => {
  tool("systemd-analyze", "security", "--offline=true", "--threshold=20", UNIT);
  // An unknown directive is only a warning.
  const { stderr, status } = spawnSync("systemd-analyze", ["verify", UNIT], { encoding: "utf8" });
  expect({ stderr, status }).toEqual({ stderr: "", status: 0 });
});

test("three servers form a cluster from the unit's command and the example configuration", async () => {
  const command = there(/^ExecStart=(.*)$/m.exec(readFileSync(UNIT, "utf8"))?.[1]);
  const config = readFileSync(path.join(ROOT, "deploy/systemd/config.yaml"), "utf8");
  const stage = new Stage(["cadastre-1", "cadastre-2", "cadastre-3"]);
  const operator = { host: "cadastre-1", mounts: {} };
  await stage.must(operator, "cadastre certs init --dir tls");
  for (const id of [1, 2, 3]) {
    const host = `cadastre-${id}`;
    const mounts = {
      "/etc/cadastre/tls": "tls",
      "/etc/cadastre": `etc-${id}`,
      "/var/lib/cadastre": `lib-${id}`,
    };
    const own = config
      .replace("{id: 1, dataDir", `{id: ${id}, dataDir`)
      .replaceAll("/server", `/server-${id}`);
    await stage.must(
      operator,
      `cadastre certs issue server-${id} --dir tls --role peer --host ${host}`,
    );
    stage.write({ host, mounts }, "/etc/cadastre/config.yaml", own);
    void stage.run({ host, mounts }, command.split(" "));
  }
  const flags = "--tls-ca tls/ca.pem --tls-cert tls/admin.pem --tls-key tls/admin-key.pem";
  const create = `cadastre keyspace create kv --endpoints cadastre-2:7400 --timeout 60s ${flags}`;
  expect(await stage.must(operator, create)).toContain("Created keyspace kv");
});
