// Runs the manual's command lines that need real processes, in temporary folders. Every address in
// a line is replaced by a free loopback port.

import { writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddress, freeAddresses, freeBasePort } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { documentedLines, type Line, wordsOf } from "../../docs/commands/lines.ts";
import { Service } from "../../cli/sidecar/support.ts";
import { there } from "../../kit/there.ts";

const START_MS = 90_000;
/** The ports of up to nine development servers, from the base port. */
const OFFSETS = Array.from({ length: 27 }, (_, at) => 10 * Math.floor(at / 3) + (at % 3));
const STORE = "demo store --listen 127.0.0.1:7600 --data-dir store";
/** It stands in for the service that a sidecar is told to run. */
const SERVICE = [process.execPath, scriptPath("sidecar/counter.mjs")];
const ONE_SERVER = "dev --servers 1";

/** The verbs that run until Ctrl-C, and what each prints once it works. */
const DAEMONS: readonly (readonly [RegExp, RegExp])[] = [
  [/^dev($| --)/, /Ctrl-C stops the cluster/],
  [/^serve/, /server ?started/i],
  [/^router/, /relaying/],
  [/^(sidecar|gateway)/, /listening/],
  [/^demo (http-node|store)/, / ready at /],
  [/^(node run|demo node)/, /incarnation/],
  [/^watch/, /demo/],
];

/** The commands that come before a line. Every row that matches is run, in this order. */
const BEFORE: readonly (readonly [RegExp, ...string[]])[] = [
  [/^(?!certs init).*\bcerts/, "certs init --dir certs"],
  [/^keyspace .*certs/, `${ONE_SERVER} --tls certs`],
  [/^dev [a-z]|^cluster recover/, "dev"],
  [/^dev resume/, "dev pause 2"],
  [/^dev restart|^cluster recover/, "dev kill 2"],
  [/^cluster recover/, "dev kill 3"],
  [/^(backup|data|router|watch|node run|demo (?!store))|restore /, ONE_SERVER],
  [/restore |^backup verify/, "backup save today.backup"],
  [/--endpoints \S+:7700/, "router --listen 127.0.0.1:7700"],
  [/^(sidecar|gateway)/, ONE_SERVER, "keyspace create tenants --data none --placement auto"],
  [/--store /, STORE],
  [/^demo http-node/, "keyspace create kv --data shared"],
  [
    /^(demo (put|get|load|node)|node run|data|watch|keyspace delete)/,
    "keyspace create demo --placement auto --replicas 1",
  ],
  [/^(demo (put|get|load)|data)/, "demo node n1 --listen 127.0.0.1:7601 --data-dir n1"],
  [/^(demo (put|get|load)|data)/, "demo put apple red"],
  [/^data import/, "data export demo --to saved", "keyspace create copy --placement auto"],
  [/^data import/, "demo node n2 --keyspace copy --listen 127.0.0.1:7602 --data-dir n2"],
  [/^data abandon copy/, "keyspace create copy"],
  [/^data abandon NAME/, "keyspace create NAME"],
];

afterEach(cleanUp);

// The tour takes minutes, and test/integration/demo/tour.test.ts runs it.
// test/integration/security/three-machines.test.ts runs the lines that need a copied credential.
const lines = documentedLines("process").filter(
  ({ text }) => text !== "demo tour" && !/--credentials [\w-]+\.creds/.test(text),
);

/** Lines that need the same commands before them share a folder, unless they would spoil it. */
const groups = new Map<string, Line[]>();
for (const line of lines) {
  const before = commandsBefore(line).join();
  const key = before === "" || /^dev|^certs|--yes/.test(line.text) ? line.text : `after ${before}`;
  groups.set(key, [...(groups.get(key) ?? []), line]);
}

for (const group of groups.values()) {
  test(group.map(({ text }) => `cadastre ${text}`).join("; "), { timeout: 300_000 }, async () => {
    const first = there(group[0]);
    const folder = new Folder(first.env);
    for (const command of commandsBefore(first)) await folder.type(command, 0);
    const { length } = folder.daemons;
    for (const { exitCode, text } of group) {
      await folder.type(text, exitCode);
      await interrupt(folder.daemons.splice(length));
    }
    await interrupt(folder.daemons);
  });
}

function commandsBefore({ env, text }: Line): string[] {
  const whole = [text, ...Object.values(env)].join(" ");
  return BEFORE.flatMap(([pattern, ...commands]) => (pattern.test(whole) ? commands : []));
}

async function interrupt(daemons: readonly Running[]): Promise<void> {
  for (const daemon of daemons.toReversed()) {
    daemon.child.kill("SIGINT");
    const { code, signal } = await daemon.ended;
    // A node that was made by `join` leaves, and then ends by the signal.
    expect([0, "SIGINT"], daemon.output()).toContain(code ?? signal);
  }
}

class Folder {
  readonly #cwd = freshFolder();
  readonly #env: Readonly<Record<string, string>>;
  readonly #addresses = new Map<string, string>();
  readonly daemons: Running[] = [];

  constructor(env: Readonly<Record<string, string>>) {
    this.#env = env;
  }

  async type(text: string, exitCode: number): Promise<void> {
    const words = wordsOf(text.replace(/ --base-port \d+/, "").replace(/ --duration \S+/, ""));
    for (const [at, word] of words.entries()) {
      if (/:\d+$/.test(word)) words[at] = await this.#addressFor(word);
      if (words[at - 1] === "--upstream") words[at] = (await Service.start()).address;
      if (words[at - 1] === "--config") words[at] = await this.#writeConfig();
    }
    if (words.includes("--")) words.splice(words.indexOf("--") + 1, Infinity, ...SERVICE);
    if (/^dev($| --)/.test(text)) words.push("--base-port", String(await freeBasePort(OFFSETS)));
    if (text.startsWith("demo load")) words.push("--duration", "2s");
    // As in the manual, the variables are for the clients of a cluster that is already running.
    const env = words[0] === "dev" ? {} : this.#env;
    // Without a cluster in this folder, the CLI would fall back on one in the checkout.
    const isAlone = /^(dev($| --)|serve|certs|demo store|backup restore|cluster rebuild)/.test(
      text,
    );
    if (!isAlone && this.daemons.length === 0) throw new Error(`"${text}" needs a row in BEFORE`);
    const running = start(BINARY, words, { cwd: this.#cwd, env });
    const ready = DAEMONS.find(([verb]) => verb.test(text))?.[1];
    if (ready === undefined) {
      expect((await running.ended).code, `${text}: ${running.output()}`).toBe(exitCode);
      return;
    }
    const hasEnded = (): boolean => running.child.exitCode !== null;
    await until(() => ready.test(running.output()) || hasEnded(), text, START_MS);
    expect(hasEnded(), `${text}: ${running.output()}`).toBe(false);
    this.daemons.push(running);
  }

  async #addressFor(documented: string): Promise<string> {
    const port = documented.replace(/.*:/, "");
    const address = this.#addresses.get(port) ?? (await freeAddress());
    this.#addresses.set(port, address);
    return address;
  }

  async #writeConfig(): Promise<string> {
    const [grpc, peer, http] = await freeAddresses(3);
    const cluster = { name: "new", id: "1".repeat(32), servers: [{ id: 1, grpc, peer, http }] };
    const file = path.join(this.#cwd, "server.yaml");
    writeFileSync(file, JSON.stringify({ server: { id: 1, dataDir: "server" }, cluster }));
    return file;
  }
}
