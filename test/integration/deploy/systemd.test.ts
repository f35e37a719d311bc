// The systemd units: checked by systemd-analyze, and their command lines run with the example
// configuration. systemd does not run them, so neither their sandboxes nor its stop is exercised.
import { readFileSync } from "node:fs";
import path from "node:path";
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { isAlive } from "../../kit/processes/child.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { eventually, WAIT_MS } from "../../kit/processes/waiting.ts";
import { Stage, tool } from "./stage.ts";

const UNIT = path.join(ROOT, "deploy/systemd/cadastre.service");
const SIDECAR_UNIT = path.join(ROOT, "deploy/systemd/cadastre-sidecar.service");
const SIDECAR_TEXT = readFileSync(SIDECAR_UNIT, "utf8").replaceAll(/ \\\n#? */g, " ");
const SERVERS = ["cadastre-1", "cadastre-2", "cadastre-3"];
const OPERATOR = { host: "cadastre-1", mounts: {} };
const AS_ADMIN =
  "--endpoints cadastre-2:7400 --timeout 60s " +
  "--tls-ca certs/ca.pem --tls-cert certs/admin.pem --tls-key certs/admin-key.pem";
const APP = `import { createServer } from "node:http";
createServer((_, response) => response.end(String(process.pid)))
  .listen(process.env.PORT, process.env.HOST);`;

test("systemd knows every directive, and rates the unit's exposure at most 2 of 10", () => {
  tool("systemd-analyze", "security", "--offline=true", "--threshold=20", UNIT);
  // An unknown directive is only a warning.
  const { stderr, status } = spawnSync("systemd-analyze", ["verify", UNIT], { encoding: "utf8" });
  expect({ stderr, status }).toEqual({ stderr: "", status: 0 });
});

test("three servers form a cluster from the unit's command and the example configuration", async () => {
  const stage = new Stage(SERVERS);
  await startServers(stage);
  const create = `cadastre keyspace create kv ${AS_ADMIN}`;
  expect(await stage.must(OPERATOR, create)).toContain("Created keyspace kv");
});

test("systemd knows every directive of the sidecar's unit", () => {
  const { stderr, status } = spawnSync("systemd-analyze", ["verify", SIDECAR_UNIT]);
  expect({ stderr: String(stderr), status }).toEqual({ stderr: "", status: 0 });
});

test("the sidecar's unit leaves the service to the sidecar", () => {
  expect(["KillMode", "OOMPolicy"].map(sidecarSetting)).toEqual(["mixed", "continue"]);
  expect(sidecarSetting("ExecStart")).toMatch(/ --memory \w+ .*-- /);
});

test("sidecars that are set up as their unit says serve over TLS, and hand over at SIGTERM", async () => {
  const stage = new Stage([...SERVERS, "app-1", "app-2"]);
  await startServers(stage);
  await stage.must(OPERATOR, `${sidecarStep("cadastre keyspace")} ${AS_ADMIN}`);
  const tls = { ca: path.join(stage.volume("certs"), "ca.pem") };
  const get = (host: string, rest: string) =>
    eventually(`${host}:${rest} answers`, WAIT_MS, async () => {
      const url = `https://${stage.addressOf(host)}:${rest}`;
      const response = await httpsGet(url, tls).catch(() => undefined);
      return response?.ok === true ? response : undefined;
    });

  const first = await startSidecar(stage, "app-1");
  await get("app-1", "8443/tenants/acme");
  await startSidecar(stage, "app-2");
  await get("app-2", "8444/readyz");
  await get("app-2", "8443/tenants/acme");
  expect((await fetch(`http://${stage.addressOf("app-2")}:8443/tenants/acme`)).status).toBe(403);

  const servicePid = Number(await (await get("app-1", "8443/")).text());
  expect(isAlive(servicePid)).toBe(true);
  await stage.kill("app-1", "SIGTERM");
  const { exit, output } = await first.ended;
  expect([exit, isAlive(servicePid)], output).toEqual([0, false]);
  expect(output).not.toContain("configWarning");
  const { headers } = await get("app-2", "8443/tenants/acme");
  expect(headers.get("cadastre-owner")).toBe(stage.addressOf("app-2"));
});

async function startServers(stage: Stage): Promise<void> {
  const command = there(/^ExecStart=(.*)$/m.exec(readFileSync(UNIT, "utf8"))?.[1]);
  const config = readFileSync(path.join(ROOT, "deploy/systemd/config.yaml"), "utf8");
  await stage.must(OPERATOR, "cadastre certs init --dir certs");
  for (const id of [1, 2, 3]) {
    const host = `cadastre-${id}`;
    const mounts = {
      "/etc/cadastre/tls": "certs",
      "/etc/cadastre": `etc-${id}`,
      "/var/lib/cadastre": `lib-${id}`,
    };
    const own = config
      .replace("{id: 1, dataDir", `{id: ${id}, dataDir`)
      .replaceAll("/server", `/server-${id}`);
    await stage.must(
      OPERATOR,
      `cadastre certs issue server-${id} --dir certs --role peer --host ${host}`,
    );
    const machine = { host, mounts, image: "cadastre" } as const;
    stage.write(machine, "/etc/cadastre/config.yaml", own);
    void stage.run(machine, command.split(" "));
  }
}

/** The stage turns the host's name into its address, which is then the node id too. */
async function startSidecar(stage: Stage, host: string) {
  const mounts = {
    "/etc/cadastre-sidecar": "certs",
    [`/var/lib/${sidecarSetting("StateDirectory")}`]: `lib-${host}`,
    [sidecarSetting("WorkingDirectory")]: `opt-${host}`,
  };
  const [machine, name] = [{ host, mounts, image: "cadastre" } as const, stage.addressOf(host)];
  await stage.must(OPERATOR, sidecarStep("cadastre certs").replaceAll("NAME", name));
  const words = sidecarSetting("ExecStart").replaceAll("%H", name).split(" ");
  stage.write(machine, there(words.at(-1)), APP);
  return { ended: stage.run(machine, words) };
}

function sidecarSetting(name: string): string {
  return there(new RegExp(`^${name}=(.*)$`, "m").exec(SIDECAR_TEXT)?.[1]);
}

/** The command of the unit's header that begins with these words. */
function sidecarStep(start: string): string {
  return there(new RegExp(`^# +(${start} .*)$`, "m").exec(SIDECAR_TEXT)?.[1]);
}
