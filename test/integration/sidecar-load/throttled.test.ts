// Planned changes fail no POST at a gateway, and run none twice, while every process keeps pausing.
import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type * as library from "../../../src/index.ts";
import { send } from "../../library/api/proxy/fleet.ts";
import { BINARY, moduleOf, scriptPath, TODAY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { holdFor, pace, until, untilMore, WAIT_MS } from "../../kit/processes/waiting.ts";

const TENANTS = Array.from({ length: 16 }, (_, at) => `tenant-${at}`);
/** With threads, gunicorn keeps connections open, and closes them after 2 s without saying so. */
const GUNICORN = 'exec gunicorn --threads 4 --bind "$HOST:$PORT" --pythonpath "$0" ledger:app';
const SERVICE = ["--memory=lazy", "--", "sh", "-c", GUNICORN, scriptPath("sidecar-software/apps")];
/** The default lease allows pauses of 2 s that follow each other. */
const PAUSE_MS_MAX = 1_700;
const RUN_MS = 500;

/** Keeps pausing a sidecar or gateway and its service, each by itself, until the former ends. */
function throttle(front: Running): void {
  const serviceGroup = (): number | undefined => {
    const pid = front
      .output()
      .match(/(?<=servicePid=)\d+/g)
      ?.at(-1);
    return pid === undefined ? undefined : -Number(pid);
  };
  const loops = [() => front.pid, serviceGroup].map(async (target) => {
    while (front.isRunning()) {
      const pid = target();
      signal(pid, "SIGSTOP");
      await holdFor(PAUSE_MS_MAX * Math.sqrt(Math.random()));
      signal(pid, "SIGCONT");
      await pace(RUN_MS);
    }
  });
  onTestFinished(async () => void (await Promise.all([front.stop("SIGKILL"), ...loops])));
}

function signal(pid: number | undefined, name: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(pid, name);
  } catch {
    // The process has ended, as a service does at a restart.
  }
}

test(
  "a scale-out, a restart, a drain and a scale-in fail no POST",
  { timeout: 280_000 },
  async () => {
    const [{ endpoints }, cwd] = [await RealCluster.start(1), freshFolder()];
    const env = { CADASTRE_ENDPOINTS: endpoints.join(), PYTHONDONTWRITEBYTECODE: "1" };
    const cadastre = moduleOf<typeof library>(TODAY, "index.js").connect(endpoints);
    onTestFinished(() => cadastre.close());
    const run = async (verb: string[], command: string[] = SERVICE) => {
      const address = await freeAddress();
      const flags = ["--keyspace", "t", "--key-path", "/tenants/:key", "--listen", address];
      const front = start(BINARY, [...verb, ...flags, ...command], { cwd, env });
      await front.says(`address=${address}`);
      throttle(front);
      return { ...front, address };
    };
    const [a, gateway] = [await run(["sidecar", "a"]), await run(["gateway"], [])];
    const routes = await cadastre.routes("t");

    const failures: string[] = [];
    const load = { count: 0, isOver: false };
    onTestFinished(() => void (load.isOver = true));
    const writers = TENANTS.map(async (tenant) => {
      const entries: number[] = [];
      while (!load.isOver) {
        const [entry, headers] = [load.count++, { "content-type": "application/json" }];
        const options = { headers, method: "POST", body: String(entry) };
        await send(gateway, `/tenants/${tenant}/entries`, options).then(
          ({ body, status = 0 }) => (status < 300 ? entries.push(entry) : failures.push(body)),
          (error: unknown) => failures.push(String(error)),
        );
        await pace(1_000 * Math.random());
      }
      return entries;
    });
    const untilServedBy = async (ids: string): Promise<void> => {
      const owners = () => new Set(TENANTS.map((tenant) => routes.peek(tenant)?.nodeId ?? "?"));
      await until(
        () => [...owners()].toSorted((x, y) => x.localeCompare(y)).join("") === ids,
        `owners ${ids}`,
        2 * WAIT_MS,
      );
      await untilMore(2 * TENANTS.length, "writes", () => load.count);
      expect(failures).toEqual([]);
    };

    await untilServedBy("a");
    const [b] = await Promise.all([run(["sidecar", "b"]), run(["sidecar", "c"])]);
    await untilServedBy("abc");
    expect((await a.stop("SIGTERM")).code).toBe(0);
    await run(["sidecar", "a"]);
    await untilServedBy("abc");
    expect((await start(BINARY, ["node", "drain", "c"], { env }).ended).code).toBe(0);
    await untilServedBy("ab");
    expect((await b.stop("SIGTERM")).code).toBe(0);
    await untilServedBy("a");

    load.isOver = true;
    const acknowledged = await Promise.all(writers);
    const stored = TENANTS.map((tenant): unknown =>
      JSON.parse(readFileSync(path.join(cwd, `${tenant}.json`), "utf8")),
    );
    expect([failures, stored]).toEqual([[], acknowledged]);
  },
);
