/** A hash keyspace with its own storage nodes, each a process of node-program.ts, and a client. */

import { Agent } from "node:http";
import path from "node:path";
import { type Cadastre, connect, type Routes } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import type { Setting } from "../bench.ts";
import { startPrograms } from "../clusters/builds.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import type { NodePlace, NodeSteps } from "./node-program.ts";
import { send } from "./transport.ts";

const PROGRAM = new URL("node-program.ts", import.meta.url);
const SETTLE_TIMEOUT_MS = 90_000;
const SETTLE_TIMEOUT_MS_PER_RANGE = 150;
const POLL_MS = 250;
const POLLS_PER_LINE = 40;

export interface KeyspaceShape {
  readonly keyspace: string;
  readonly nodes: number;
  readonly ranges: number;
  /** With three replicas, two must be in sync. */
  readonly replicas: 1 | 3;
  readonly hasState?: boolean;
  /** Runs in place of node-program.ts. It needs only the step `join`. */
  readonly program?: URL;
}

export class ReplicatedKeyspace {
  readonly #setting: Setting;
  readonly #shape: KeyspaceShape;
  readonly #cadastre: Cadastre;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #nodes = new Map<string, { place: NodePlace; steps: NodeSteps; pid: number }>();
  #routes: Routes | undefined;

  private constructor(setting: Setting, shape: KeyspaceShape, cadastre: Cadastre) {
    this.#setting = setting;
    this.#shape = shape;
    this.#cadastre = cadastre;
    setting.cleanups.add(() => cadastre.close().then(() => this.#agent.destroy()));
  }

  /** Resolves when every range has all its copies. The setting's cleanups end the nodes. */
  static async start(
    setting: Setting,
    cluster: OurCluster,
    shape: KeyspaceShape,
  ): Promise<ReplicatedKeyspace> {
    const { keyspace, ranges: partitions, replicas } = shape;
    const endpoints = cluster.endpoints;
    const cadastre = connect(endpoints, { timeoutMs: 30_000 });
    const fleet = new ReplicatedKeyspace(setting, shape, cadastre);
    // Placement starts when all nodes have joined, so that it is even from the start.
    await cadastre.ensureKeyspace(keyspace, {
      partitions,
      replicas,
      minInSync: Math.min(2, replicas),
      placement: "manual",
      ...(shape.hasState === true && { state: true }),
    });
    const folder = temporaryFolder(keyspace, setting.cleanups);
    const offsets = Array.from({ length: shape.nodes }, (_, at) => at);
    const basePort = await freeBasePort(offsets);
    await Promise.all(
      offsets.map((at) => {
        const id = `${keyspace}-${at + 1}`;
        return fleet.#join({
          endpoints,
          keyspace,
          id,
          port: basePort + at,
          dataDir: path.join(folder, id),
        });
      }),
    );
    await cadastre.client.keyspaces.updateKeyspace({ keyspace, placement: "auto" });
    await fleet.untilSettled();
    fleet.#routes = await cadastre.routes(keyspace);
    return fleet;
  }

  /** The process ids, by node id. */
  get pids(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#nodes].map(([id, { pid }]) => [id, pid]));
  }

  get routes(): Routes {
    return there(this.#routes);
  }

  /** Writes a value or, without one, reads it. Throws if no owner has answered after 20 s. */
  async request(key: string, value?: string): Promise<unknown> {
    const routed = await this.routes.withOwner(key, (to) =>
      send(this.#agent, to, { claim: { ...to.claim, key }, value }),
    );
    return routed.value;
  }

  /** Returns what the node's old process had received. */
  async restart(id: string, awayMs: number): Promise<ReadonlyMap<number, number>> {
    const { pid, place, steps } = there(this.#nodes.get(id));
    await steps.leave();
    const received = await steps.takeReceived();
    process.kill(pid, "SIGKILL");
    await delay(awayMs);
    await this.#join(place);
    return received;
  }

  takeReceived(): Promise<ReadonlyMap<number, number>[]> {
    return Promise.all([...this.#nodes.values()].map(({ steps }) => steps.takeReceived()));
  }

  untilSettled(): Promise<void> {
    return untilSettled(this.#setting, this.#cadastre.client, this.#shape);
  }

  async #join(place: NodePlace): Promise<void> {
    const { ours: steps } = await startPrograms<NodeSteps>(this.#shape.program ?? PROGRAM, {
      ...this.#setting,
      withRelease: false,
    });
    this.#nodes.set(place.id, { place, steps, pid: await steps.join(place) });
  }
}

/** Waits until every range has an owner and all its copies, and no move is running. */
export async function untilSettled(
  setting: Setting,
  client: Cadastre["client"],
  { keyspace, ranges }: Pick<KeyspaceShape, "keyspace" | "ranges">,
): Promise<void> {
  const timeoutMs = SETTLE_TIMEOUT_MS + ranges * SETTLE_TIMEOUT_MS_PER_RANGE;
  let polls = 0;
  await eventually(`${keyspace} has all its copies`, timeoutMs, async () => {
    await delay(POLL_MS);
    const { keyspaces } = await client.keyspaces.listKeyspaces({});
    const { missingCopies = 0, unownedCount } = there(
      keyspaces.find(({ name }) => name === keyspace),
    );
    const { moves } = await client.moves.listMoves({ keyspace, unfinishedOnly: true });
    const running = moves.filter(({ step }) => step !== "settle" && step !== "cleanup").length;
    if (++polls % POLLS_PER_LINE === 0) {
      setting.say(`${keyspace}: ${missingCopies} copies are missing, ${running} moves run`);
    }
    return missingCopies + unownedCount + running === 0 || undefined;
  });
}
