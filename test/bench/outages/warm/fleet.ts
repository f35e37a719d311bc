/** A keyspace with shared data whose nodes load slowly, each a process of node-program.ts. */

import path from "node:path";
import type { Cadastre } from "../../../../src/index.ts";
import { temporaryFolder } from "../../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../../kit/processes/ports.ts";
import { delay, until } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import type { Setting } from "../../bench.ts";
import { startPrograms } from "../../clusters/builds.ts";
import type { Contestant } from "../contestants.ts";
import type { Acquired, NodePlace, NodeSteps } from "./node-program.ts";

const PROGRAM = new URL("node-program.ts", import.meta.url);
const SETTLE_TIMEOUT_MS = 120_000;
const POLL_MS = 250;

export interface FleetShape extends Pick<NodePlace, "keyspace" | "loadMs" | "isWarm"> {
  readonly ids: readonly string[];
  readonly ranges: number;
}

export class LoadingFleet {
  readonly cadastre: Cadastre;
  readonly shape: FleetShape;
  readonly #setting: Setting;
  readonly #nodes = new Map<string, { place: NodePlace; steps: NodeSteps; pid: number }>();
  /** By the processes that have ended. */
  readonly #acquired: Acquired[] = [];

  private constructor(setting: Setting, shape: FleetShape, cadastre: Cadastre) {
    this.#setting = { ...setting, withRelease: false };
    this.shape = shape;
    this.cadastre = cadastre;
  }

  /** Resolves when every node has loaded its share. */
  static async start(
    setting: Setting,
    { connect, endpoints, onEnd }: Contestant,
    shape: FleetShape,
  ): Promise<LoadingFleet> {
    const { ids, isWarm, keyspace, loadMs, ranges: partitions } = shape;
    const cadastre = connect(endpoints);
    onEnd(() => cadastre.close());
    const fleet = new LoadingFleet(setting, shape, cadastre);
    // Placement starts when all nodes have joined, so that it is even from the start.
    await cadastre.ensureKeyspace(keyspace, { partitions, data: "shared", placement: "manual" });
    const folder = temporaryFolder(keyspace, setting.cleanups);
    const basePort = await freeBasePort(ids.map((_, at) => at));
    const shared = { endpoints, isWarm, keyspace, loadMs };
    await Promise.all(
      ids.map((id, at) =>
        fleet.#join({ ...shared, id, port: basePort + at, dataDir: path.join(folder, id) }),
      ),
    );
    await cadastre.client.keyspaces.updateKeyspace({ keyspace, placement: "auto" });
    await fleet.untilSettled();
    await fleet.takeAcquired();
    return fleet;
  }

  async restart(id: string): Promise<void> {
    const { pid, place, steps } = there(this.#nodes.get(id));
    await steps.leave();
    this.#acquired.push(await steps.takeAcquired());
    process.kill(pid, "SIGKILL");
    await this.#join(place);
  }

  /** Counts from the last call. */
  async takeAcquired(): Promise<Acquired> {
    const all = this.#acquired.splice(0);
    for (const { steps } of this.#nodes.values()) all.push(await steps.takeAcquired());
    const sumOf = (way: keyof Acquired): number => all.reduce((sum, one) => sum + one[way], 0);
    return { prepared: sumOf("prepared"), unprepared: sumOf("unprepared") };
  }

  /** Waits until the nodes have equal shares, and none is loading. */
  untilSettled(): Promise<void> {
    const isSettled = async (): Promise<boolean> => {
      await delay(POLL_MS);
      if (!(await this.#isEven())) return false;
      for (const { steps } of this.#nodes.values()) if (await steps.loadingCount()) return false;
      return true;
    };
    return until(isSettled, "the nodes have loaded equal shares", SETTLE_TIMEOUT_MS);
  }

  /** Ends the processes, before their servers end. */
  kill(): void {
    for (const { pid } of this.#nodes.values()) process.kill(pid, "SIGKILL");
    this.#nodes.clear();
  }

  async #isEven(): Promise<boolean> {
    const { ids, keyspace, ranges: rangeCount } = this.shape;
    const { ranges } = await this.cadastre.client.directory.listRanges({ keyspace });
    const ownerIds = ranges
      .filter((one) => !one.successor && one.acceptedEpoch === one.descriptor.epoch)
      .map(({ descriptor }) => descriptor.owner?.nodeId);
    return ids.every(
      (id) => ownerIds.filter((one) => one === id).length * ids.length === rangeCount,
    );
  }

  async #join(place: NodePlace): Promise<void> {
    const { ours: steps } = await startPrograms<NodeSteps>(PROGRAM, this.#setting);
    this.#nodes.set(place.id, { place, steps, pid: await steps.join(place) });
  }
}
