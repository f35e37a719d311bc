// Storage nodes with ready stores on a test cluster. Virtual time stands still while a disk works,
// so a slow machine causes no timeouts.
import { onTestFinished, vi } from "vitest";
import type { KeyspaceOptions, Routes } from "../../../src/index.ts";
import { Database } from "../../../src/library/level/database.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { type Key, World } from "../../kit/virtual/world.ts";
import { there } from "../../kit/there.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, open } from "./stores.ts";

export class LevelWorld extends World {
  readonly stores = new Map<string, LevelStore>();
  readonly warnings: string[] = [];
  routes!: Routes;

  /** Node "a" owns all of keyspace "kv". A PUT stores its body, and a GET lists keys. */
  static async start(ids: string, terms: KeyspaceOptions, first?: LevelStore): Promise<LevelWorld> {
    const stores = [];
    for (const id of ids) stores.push((id === "a" && first) || (await open(testFolder())));
    const world = new LevelWorld();
    waitForDisks(world);
    const kind = terms.partitions === undefined ? "range" : "hash";
    await world.keyspace({ kind, data: "local", replicas: 1, ...terms });
    for (const [at, store] of stores.entries()) await world.#serve(ids.charAt(at), store);
    await world.grant(world.node("a"));
    await world.inSync(terms.replicas ?? 0);
    world.routes = await world.cadastre.routes("kv");
    return world;
  }

  store(id: string): LevelStore {
    return there(this.stores.get(id));
  }

  async contents(id: string): Promise<Record<string, string>> {
    const { entries } = await this.store(id).snapshot(ALL, 1e6);
    return Object.fromEntries(entries.map(({ key, value }) => [String(key), String(value)]));
  }

  async put(key: string, body: string): Promise<void> {
    const { status } = await this.routes.request(key, { method: "PUT", body });
    if (status !== 200) throw new Error(`the write got status ${status}`);
  }

  async move(toNodeId: string, key: Key): Promise<void> {
    await this.reached(await this.startMove(toNodeId, { key, settleMs: 100 }), "done");
  }

  async #serve(id: string, store: LevelStore): Promise<void> {
    const node = await this.join(id, { dataDir: id, mover: store });
    this.stores.set(id, store);
    this.nodes.set(id, node);
    node.on("warning", ({ message }) => void this.warnings.push(message));
    node.http(async (context, { method }) => {
      if (method === "PUT") return store.put(context, context.body);
      const { entries, headers } = await store.scan(context, { limit: 5 });
      return { headers, body: JSON.stringify(entries.map(({ key }) => String(key))) };
    });
  }
}

/** From now on, virtual time stands still while a ready store reads or writes. */
export function waitForDisks({ clock }: World): void {
  const working = new Set<Promise<unknown>>();
  for (const name of ["read", "write"] as const) {
    const original = Database.prototype[name] as (...args: unknown[]) => Promise<never>;
    const spy = vi.spyOn(Database.prototype, name);
    spy.mockImplementation(function (this: Database, ...args: unknown[]) {
      const work = original.apply(this, args);
      const end = (): boolean => working.delete(work);
      working.add(work);
      work.then(end, end);
      return work;
    });
    onTestFinished(() => spy.mockRestore());
  }
  const advance = clock.advance.bind(clock);
  clock.advance = (ms) => Promise.allSettled(working).then(() => advance(ms));
}
