// Nodes with state in virtual time, on either store. A test passes each request its own handler.
import { expect } from "vitest";
import type {
  AlarmHandler,
  FetchOptions,
  HttpResult,
  KeyspaceOptions,
  Routes,
  StateContext,
} from "../../../src/index.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { World } from "../../kit/virtual/world.ts";
import { open } from "../level/stores.ts";
import { waitForDisks } from "../level/world.ts";

export const STORES = ["memory", "level"] as const;

type Work = (
  context: StateContext,
  nodeId: string,
) => HttpResult | void | Promise<HttpResult | void>;

export class StateWorld extends World {
  readonly stores = new Map<string, LevelStore | MemoryStore>();
  readonly warnings: string[] = [];
  onAlarm: (context: StateContext, nodeId: string) => ReturnType<AlarmHandler> = () => {};
  routes!: Routes;
  readonly #works: Work[] = [];

  /** Node "a" owns all of keyspace "kv". */
  static async start(kind: (typeof STORES)[number], ids = "a", terms: KeyspaceOptions = {}) {
    const stores = [];
    for (const _ of ids) stores.push(kind === "level" ? await open() : new MemoryStore());
    const world = new StateWorld();
    if (kind === "level") waitForDisks(world);
    await world.keyspace({ data: "local", state: true, partitions: 1, replicas: 1, ...terms });
    for (const [at, store] of stores.entries()) await world.serve(ids.charAt(at), store);
    await world.grant(world.node("a"));
    await world.inSync(terms.replicas ?? 0);
    world.routes = await world.cadastre.routes("kv");
    return world;
  }

  async serve(id: string, mover = there(this.stores.get(id))) {
    const node = await this.join(id, { dataDir: id, mover });
    this.stores.set(id, mover);
    this.nodes.set(id, node);
    node.on("warning", ({ message }) => void this.warnings.push(message));
    node.alarm((context) => this.onAlarm(context, id));
    node.http(async (context, { url = "" }) => {
      return (await there(this.#works[Number(url.slice(1))])(context, id)) ?? {};
    });
  }

  /** The path at which every node runs the handler. */
  pathOf(work: Work): string {
    return `/${this.#works.push(work) - 1}`;
  }

  async post(work: Work, key = "k", options: FetchOptions & { operationId?: string } = {}) {
    const path = this.pathOf(work);
    const response = await this.routes.fetch(key, { method: "POST", path, ...options });
    return { status: response.status, text: await response.text() };
  }

  get(work: Work, key = "k", options: FetchOptions & { maxStalenessMs?: number } = {}) {
    return this.post(work, key, { method: "GET", ...options });
  }

  async write(rows: Record<string, string | undefined>, key = "k"): Promise<void> {
    const { status } = await this.post(({ state }) => {
      for (const [name, value] of Object.entries(rows)) {
        if (value === undefined) state.delete(name);
        else state.put(name, value);
      }
    }, key);
    expect(status).toBe(200);
  }

  async rows(key = "k"): Promise<Record<string, string>> {
    const { text } = await this.get(async ({ state }) => {
      const { rows } = await state.list();
      return JSON.stringify(rows.map(({ name, value }) => [name, String(value)]));
    }, key);
    return Object.fromEntries(JSON.parse(text) as [string, string][]);
  }

  async kill(id: string): Promise<void> {
    await this.node(id).abandon();
    this.nodes.delete(id);
  }
}

export async function increment({ state }: StateContext): Promise<string> {
  const count = String(Number((await state.get("count")) ?? 0) + 1);
  state.put("count", count);
  return count;
}
