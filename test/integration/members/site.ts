// Servers whose whole configuration a test writes, with no `cluster.id` unless it gives one.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { BINARY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import type { ServerAddresses as Place } from "../../kit/processes/cluster.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { InProcessVerbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

export async function placeFor(id: number): Promise<Place> {
  const [grpc = "", peer = "", http = ""] = await freeAddresses(3);
  return { id, grpc, peer, http };
}

export function threePlaces() {
  return Promise.all([placeFor(1), placeFor(2), placeFor(3)]);
}

export function verbsAt(...places: Place[]) {
  return new InProcessVerbs(places.map(({ grpc }) => grpc));
}

export async function statusAt(...places: Place[]) {
  return JSON.parse((await verbsAt(...places).run("status -o json")).stdout) as {
    clusterId: string;
    verdict: string;
    problems: { cause: string; kind: string }[];
    servers: { address: string }[];
    keyspaces: unknown[];
  };
}

export async function isReady({ http }: Place): Promise<boolean> {
  return await fetch(`http://${http}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

/** One data directory for each server id. */
export class Site {
  readonly dir = freshFolder();
  readonly running = new Map<number, Running>();
  binary = BINARY;
  flags: string[] = [];

  dataDir(id: number): string {
    return path.join(this.dir, `s${id}`);
  }

  start(id: number, servers: readonly Place[], more = {}): Running {
    const file = path.join(this.dir, `s${id}.yaml`);
    const server = { id, dataDir: this.dataDir(id) };
    writeFileSync(file, JSON.stringify({ server, cluster: { name: "demo", servers, ...more } }));
    const running = start(this.binary, ["serve", "--config", file, ...this.flags]);
    this.running.set(id, running);
    return running;
  }

  async startAll(servers: readonly Place[], more = {}): Promise<void> {
    for (const { id } of servers) this.start(id, servers, more);
    await this.ready(...servers);
  }

  async stop(...ids: number[]): Promise<void> {
    await Promise.all(ids.map(async (id) => await this.running.get(id)?.stop("SIGTERM")));
  }

  async ready(...places: Place[]): Promise<void> {
    for (const place of places) {
      await until(() => isReady(place), WAIT_MS).catch((cause: unknown) => {
        throw new Error(`server ${place.id} is not ready\n${this.log}`, { cause });
      });
    }
  }

  get log(): string {
    return [...this.running.values()].map((one) => one.output()).join("");
  }
}
