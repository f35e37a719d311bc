// Servers that listen on a real network: with TLS by the commands, files and programs of the
// guides, and without TLS by the operator's consent.
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { codeBlocks } from "../../docs/markdown.ts";
import { readPage } from "../../docs/pages.ts";
import { BINARY, LAST_RELEASE, releasedBuild } from "../../kit/processes/builds.ts";
import { outputOf, type Running } from "../../kit/processes/child.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { there } from "../../kit/there.ts";
import { type Machine, openNetwork } from "./machines.ts";

const LONG = { timeout: 240_000 };
const GUIDE = codeBlocks(readPage("operate/secure.md"));
const CONFIG = there(codeBlocks(readPage("operate/deploy.md"))[0]).body;
const STATUS = "status --endpoints 10.0.0.1:7400 --timeout 30s";
/** Joins with a store and the `connect` options in its argument, and prints what came of it. */
const MOVER = `import { connect } from "cadastre";
import { openLevelStore } from "cadastre/level";
const cadastre = connect(process.argv[2], JSON.parse(process.argv[3] ?? "{}"));
const options = { id: "m", address: "10.0.0.4:80", keyspaces: ["kv"], dataDir: "m", wait: true };
const mover = await openLevelStore("values");
const joining = cadastre.join({ ...options, mover, onWait: () => console.log("waiting") });
console.log(await joining.then(() => "joined", String));
process.exit();`;

afterEach(cleanUp);

function guideLine(start: string): string {
  const lines = GUIDE.flatMap(({ body }) => body.split("\n"));
  return there(lines.find((line) => line.startsWith(`cadastre ${start}`))).replace("cadastre ", "");
}

function runProgram({ dir, run }: Machine, name: string, text: string, line?: string): Running {
  writeFileSync(path.join(dir, name), text);
  return run(name, line);
}

function runGuideProgram(machine: Machine, name: string): Running {
  return runProgram(machine, name, there(GUIDE.find(({ info }) => info.includes(name))).body);
}

/** Writes the guide's configuration, and returns the guide's command that starts the server. */
function serveLine({ dir }: Machine, id: number): string {
  const own = CONFIG.replace("{id: 1, dataDir: /var/lib/cadastre", `{id: ${id}, dataDir: data`);
  writeFileSync(path.join(dir, "config.yaml"), own);
  return guideLine("serve").replace("/etc/cadastre/", "").replace("server-1", `server-${id}`);
}

test(
  "the guide leads from empty machines to a TLS cluster with a node and a client",
  LONG,
  async () => {
    const boot = await openNetwork();
    const desk = await boot(9);
    await outputOf(desk.run(BINARY, guideLine("certs init")));
    const withFile = (machine: Machine, file: string): Machine => {
      copyFileSync(path.join(desk.dir, "certs", file), path.join(machine.dir, file));
      return machine;
    };
    for (const id of [1, 2, 3]) {
      const machine = withFile(await boot(id), `server-${id}.creds`);
      await machine.run(BINARY, serveLine(machine, id)).says("serverStarted");
    }
    await outputOf(withFile(desk, "admin.creds").run(BINARY, guideLine("keyspace create")));
    const [node, client] = [
      withFile(await boot(4), "n1.creds"),
      withFile(await boot(5), "reader.creds"),
    ];
    runGuideProgram(node, "secure-node.mjs");
    expect(await outputOf(runGuideProgram(client, "secure-client.mjs"))).toBe("hello apple\n");

    const status = await outputOf(
      desk.run(BINARY, STATUS, { CADASTRE_CREDENTIALS: "admin.creds" }),
    );
    expect(status).toMatch(/^healthy/);
    expect(status).not.toContain("warning");
    expect((await desk.run(BINARY, "keyspace list --endpoints 10.0.0.1:7400").ended).code).toBe(6);
    const stranger = `import https from "node:https";
const request = https.get("https://10.0.0.4:8443", { rejectUnauthorized: false });
request.on("response", () => console.log("served")).on("error", ({ code }) => console.log(code));`;
    expect(await outputOf(runProgram(desk, "stranger.mjs", stranger))).toMatch(
      /CERTIFICATE_REQUIRED|ECONNRESET/,
    );
  },
);

test(
  "a cluster without TLS needs the variable, and is upgraded one server at a time",
  LONG,
  async () => {
    const [{ binary: released }, boot] = await Promise.all([
      releasedBuild(LAST_RELEASE),
      openNetwork(),
    ]);
    const machines = [await boot(1), await boot(2), await boot(3)];
    const node = await boot(4);
    const consent = { CADASTRE_INSECURE: "1" };
    const serve = (at: number, binary: string, env?: Record<string, string>): Running => {
      const machine = there(machines[at]);
      return machine.run(binary, serveLine(machine, at + 1).replace(/ --credentials \S+/, ""), env);
    };
    const refused = serve(0, BINARY);
    expect((await refused.ended).code).toBe(2);
    expect(refused.output()).toContain(guideLine("certs init").replace(/ --nodes .*/, "`"));
    expect(existsSync(path.join(there(machines[0]).dir, "data"))).toBe(false);

    const old = machines.map((_, at) => serve(at, released, consent));
    for (const server of old) await server.says("serverStarted");
    await outputOf(node.run(BINARY, "keyspace create kv --endpoints 10.0.0.1:7400 --timeout 30s"));
    const join = (): Promise<string> =>
      outputOf(runProgram(node, "mover.mjs", MOVER, "10.0.0.1:7400"));
    expect(await join()).toMatch(/joined\n$/);
    for (const [at, server] of old.entries()) {
      await server.stop("SIGTERM");
      await serve(at, BINARY, consent).says("serverStarted");
      await outputOf(
        node.run(BINARY, `keyspace create k${at} --endpoints 10.0.0.1:7400 --timeout 30s`),
      );
    }
    expect(await join()).toMatch(/joined\n$/);
    expect(await outputOf(node.run(BINARY, STATUS))).toContain(
      "warning: the cluster is open: servers 1, 2, 3 have --insecure",
    );
    expect(JSON.parse(await outputOf(node.run(BINARY, `${STATUS} -o json`)))).toHaveProperty(
      "open",
      true,
    );
    await node
      .run(BINARY, "router --listen 0.0.0.0:7700 --endpoints 10.0.0.1:7400", consent)
      .says("relaying");
  },
);

test(
  "a node that waits for a server on loopback is refused its transfer address",
  LONG,
  async () => {
    const machine = await (await openNetwork())(4);
    const serve =
      "serve --id 1 --data-dir s --grpc localhost:7400 --peer 127.0.0.1:7401 --http [::1]:7402";
    const cli = (line: string): Promise<string> =>
      outputOf(machine.run(BINARY, `${line} --endpoints localhost:7400 --timeout 30s`));
    const first = machine.run(BINARY, serve);
    await cli("keyspace create kv");
    await first.stop("SIGTERM");
    const node = runProgram(machine, "mover.mjs", MOVER, 'localhost:7400 {"timeoutMs":2000}');
    await node.says("waiting");
    machine.run(BINARY, serve);
    expect(await outputOf(node)).toContain(
      "TypeError: the transfer address 10.0.0.4:0 would admit",
    );
    expect(JSON.parse(await cli("node list -o json"))).toHaveProperty("nodes", []);
    expect(JSON.parse(await cli("status -o json"))).toMatchObject({ open: false, tlsWarnings: [] });
  },
);
