// The programs of docs/examples, installed from the tarball into an empty project and started by
// the commands of their page, on other ports. npm needs its registry or a warm cache.
import { exec } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { codeBlocks } from "../../docs/markdown.ts";
import { startPostgres } from "../../library/postgres/server.ts";
import { there } from "../../kit/there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { isAlive, type Running, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { call } from "../sidecar-load/callers.ts";

const INSTALL_TIMEOUT_MS = 600_000;
const read = (file: string): string => readFileSync(path.resolve(ROOT, file), "utf8");
const [SETUP = "", ...BLOCKS] = codeBlocks(read("docs/examples/README.md")).map(({ body }) => body);

/** As in a user's shell, without what the npm that runs the tests has exported. */
async function shell(cwd: string, script: string): Promise<string> {
  const own = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_E)/.test(name));
  const env = { ...Object.fromEntries(own), npm_config_prefer_offline: "true" };
  return (await promisify(exec)(`set -e\n${script}`, { cwd, env })).stdout.trim();
}

let cluster: RealCluster;
let folder: string;
beforeAll(async () => {
  cluster = await RealCluster.start(1);
  const app = freshFolder();
  const tarball = await shell(ROOT, `npm pack --silent --pack-destination "${app}"`);
  writeFileSync(path.join(app, "package.json"), "{}");
  const pins = JSON.parse(read("package.json")) as { devDependencies: Record<string, string> };
  const packages = /\b(express|ws|pg|node-sqlite3-wasm)\b/g;
  const setup = SETUP.replace(packages, (it) => `${it}@${pins.devDependencies[it]}`);
  folder = await shell(app, `{ npm install ./${tarball}\n${setup}\n} >&2\npwd`);
}, INSTALL_TIMEOUT_MS);

interface Instance extends Running {
  /** The port that it listens on, or the id that ends its command. */
  readonly argument: string;
}

/** The page's commands for an example. They start two instances, and may call the second. */
async function commandsOf(file: string): Promise<[first: string, second: string, curl: string]> {
  const ports = await freePorts(2);
  const [first = "", second = "", curl = ""] = there(BLOCKS.find((body) => body.includes(file)))
    .replace(/\b80\d([12])\b/g, (_, digit) => String(ports[Number(digit) - 1]))
    .split("\n");
  return [first, second, curl];
}

/** Runs a command in a process group of its own, as a terminal does. */
function type(command: string, env: Record<string, string> = {}): Instance {
  // npx would take the signals, and end before the sidecar has.
  const direct = command.replace(/^npx /, "../node_modules/.bin/");
  const running = startProgram("sh", ["-c", `exec ${direct}`], {
    cwd: folder,
    detached: true,
    env: { CADASTRE_ENDPOINTS: cluster.endpoints.join(), ...env },
  });
  onTestFinished(() => void (isAlive(-running.pid) && process.kill(-running.pid, "SIGKILL")));
  return { ...running, argument: there(/(?<=[: ])\d{4,5}\b|\S+$/.exec(command)?.[0]) };
}

async function serve(command: string): Promise<Instance> {
  const instance = type(command);
  const isUp = async (): Promise<boolean> => {
    expect(instance.child.exitCode, instance.output()).toBeNull();
    return /^(200|404)$/.test((await call(`http://127.0.0.1:${instance.argument}/`)).outcome);
  };
  await until(isUp, `${command} answers`, WAIT_MS);
  return instance;
}

/** Ctrl-C goes to the whole group, and SIGTERM to one process. Neither may leave one behind. */
async function stop(instance: Instance, how: "SIGINT" | "SIGTERM"): Promise<unknown> {
  process.kill(how === "SIGINT" ? -instance.pid : instance.pid, how);
  const { code, signal } = await instance.ended;
  expect(isAlive(-instance.pid)).toBe(false);
  expect(instance.stderr()).not.toMatch(/Error|Warning/);
  return code ?? signal;
}

test("the tarball has the examples of the page, and each single file is under 60 lines", () => {
  const files = readdirSync(folder).filter((file) => /\.(mjs|py)$/.test(file));
  const named = new Set(BLOCKS.map((body) => /\S+\.(mjs|py)/.exec(body)?.[0]));
  expect(named).toEqual(new Set([...files, "agent.py", "sqlite-tenants/server.mjs"]));
  const redisFiles = (from: string) =>
    readdirSync(path.join(from, "redis-node")).filter((file) => file.endsWith(".py"));
  expect(redisFiles(folder)).toEqual(redisFiles(path.join(ROOT, "docs/examples")));
  const linesOf = (file: string) => read(path.join(folder, file)).trimEnd().split("\n").length;
  expect(files.filter((file) => linesOf(file) >= 60)).toEqual([]);
});

test.each([
  { file: "express-tenants.mjs", answers: [1, 2].map((visits) => ({ tenant: "acme", visits })) },
  { file: "python-service.py", answers: [{ user: "ada" }, { user: "ada" }] },
])("$file answers on both ports, and through a hand-over", async ({ file, answers }) => {
  const [first, second, curl] = await commandsOf(file);
  const ask = async ({ argument }: Instance) => {
    const line = `${curl.replace(/:\d+/, `:${argument}`)} -i --fail-with-body --noproxy '*'`;
    const [head = "", body = ""] = (await shell(folder, line)).split("\r\n\r\n");
    const servedBy = /^cadastre-owner: (\S+)/m.exec(head)?.[1];
    return { servedBy, ...(JSON.parse(body) as { epoch: number }) };
  };
  const a = await serve(first);
  const before = await ask(a);
  expect([before, await ask(a)]).toMatchObject(answers);
  expect(before.servedBy).toContain(a.argument);

  const b = await serve(second);
  await until(async () => (await ask(a)).servedBy === (await ask(b)).servedBy, "both agree");
  const stopped = stop(a, "SIGINT");
  while (isAlive(a.pid)) await ask(b);
  expect(await stopped).toBe(0);
  const after = await ask(b);
  expect(after.servedBy).toContain(b.argument);
  expect(after.epoch).toBeGreaterThan(before.epoch);
  expect(await stop(b, "SIGTERM")).toBe(0);
});

test("sqlite-tenants keeps a note through a stop, for which the next owner prepares", async () => {
  mkdirSync(path.join(folder, "shared"));
  const [first, second, curl] = await commandsOf("sqlite-tenants/server.mjs");
  const a = await serve(first);
  await shell(folder, `${curl.replace(/:\d+/, `:${a.argument}`)} --fail-with-body --noproxy '*'`);
  const b = await serve(second);
  expect(await stop(a, "SIGINT")).toBe(0);
  const notes = await call(`http://127.0.0.1:${b.argument}/tenants/acme/notes`);
  expect(notes).toEqual({ outcome: "200", body: '["hello"]' });
  await b.says("1 tenants, 1 prepared");
  expect(await stop(b, "SIGTERM")).toBe(0);
});

async function enterLobby({ argument }: Instance) {
  const socket = new WebSocket(`ws://127.0.0.1:${argument}/rooms/lobby`);
  const next = async (): Promise<string> => String((await once(socket, "message"))[0]);
  const closed = new Promise<number>((resolve) => void socket.once("close", resolve));
  return { socket, next, closed, welcome: await next() };
}

test("websocket-rooms.mjs joins members from both ports, and moves their room", async () => {
  // Otherwise balancing could move the room in the middle of the conversation.
  const { verbs } = cluster;
  await verbs.must("balancer pause --for 30m");
  onTestFinished(async () => void (await verbs.must("balancer resume")));
  const [first, second] = await commandsOf("websocket-rooms.mjs");
  const a = await serve(first);
  const ada = await enterLobby(a);
  const b = await serve(second);
  const bob = await enterLobby(b);
  expect(bob.welcome).toBe(`welcome to lobby on rooms-${a.argument}`);
  bob.socket.send("hello");
  expect(await Promise.all([ada.next(), bob.next()])).toEqual(["hello", "hello"]);

  expect(await stop(a, "SIGINT")).toBe(0);
  expect([await ada.closed, await bob.closed]).toEqual([1012, 1012]);
  const again = await enterLobby(b);
  expect(again.welcome).toBe(`welcome to lobby on rooms-${b.argument}`);
  expect(await stop(b, "SIGTERM")).toBe(0);
  expect(await again.closed).toBe(1012);
});

test("postgres-workers.mjs counts without a gap or a repeat across hand-overs", async () => {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.stop());
  const [first, second] = await commandsOf("postgres-workers.mjs");
  const partitions = [0, 1, 2, 3].map((partition) => `partition ${partition} is at `);
  const a = type(first, { DATABASE_URL: postgres.url });
  for (const words of partitions) await a.says(words);
  const b = type(second, { DATABASE_URL: postgres.url });
  await b.says(" is at ");
  expect(await stop(a, "SIGINT")).toBe("SIGINT");
  for (const words of partitions) await b.says(words);
  expect(await stop(b, "SIGTERM")).toBe("SIGTERM");
  for (const words of partitions) {
    const counts = (a.output() + b.output()).match(new RegExp(`(?<=${words})\\d+`, "g")) ?? [];
    expect(counts.map(Number)).toEqual(counts.map((_, at) => at + 1));
  }
});

test("the job of the workers' guide expires the open orders that are due", async () => {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.stop());
  const database = new pg.Client(postgres.url);
  await database.connect();
  onTestFinished(() => database.end());
  const page = read("docs/build/workers.md");
  await database.query(`CREATE TABLE ${/`(orders \(.*\))`/.exec(page)?.[1]};
    INSERT INTO orders SELECT id, 'open', now() + (id / 9) * interval '1 day'
    FROM generate_series(1, 12) id`);
  const { body } = there(codeBlocks(page).find(({ info }) => info.includes("expire-orders")));
  const file = path.join(folder, "../expire-orders.mjs");
  writeFileSync(file, body.replace("127.0.0.1:7400", cluster.endpoints.join()));
  const job = type("node ../expire-orders.mjs e1", postgres.env);
  const select = "SELECT id FROM orders WHERE state = 'open' ORDER BY id";
  const open = async () => (await database.query<{ id: number }>(select)).rows;
  const isOver = async () => !job.isRunning() || job.stderr() !== "" || (await open()).length <= 4;
  await until(isOver, "the due orders expire", WAIT_MS);
  expect(job.stderr()).toBe("");
  expect(await stop(job, "SIGTERM")).toBe("SIGTERM");
  expect(await open()).toEqual([9, 10, 11, 12].map((id) => ({ id })));
});

test.each([
  { file: "python-state.py", first: "1", later: "0", env: { FORGET_AFTER_S: "8" } },
  { file: "reminders.mjs", first: "saved", later: "inbox: water the plants", env: {} },
])("$file keeps its state and its alarm when both instances restart", async (example) => {
  const [first, second, curl] = await commandsOf(example.file);
  const startBoth = () => [first, second].map((command) => type(command, example.env));
  const run = (line: string) =>
    shell(folder, `${line} -s --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused`);
  const instances = startBoth();
  expect(await run(curl)).toBe(example.first);
  for (const instance of instances) process.kill(-instance.pid, "SIGKILL");
  await Promise.all(instances.map(({ ended }) => ended));
  startBoth();
  const get = `curl ${there(/http:[^?"]+/.exec(curl)?.[0])}`;
  await until(async () => (await run(get)) === example.later, "the alarm has run", WAIT_MS);
});
