// Real storage nodes take ranges from each other while they are asked for them all the time, and
// something goes wrong at the worst moment: once the successor has served, nothing may be accepted
// under the old epoch. DEMO_RUNS sets how often; the short form is a part of the suite.
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import type { Epoch } from "../../../src/library/fence/index.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until } from "../../kit/processes/waiting.ts";
import { NodeProcess } from "./node-process.ts";
import { falseAcceptances, type Heard, Probes } from "./probes.ts";

const RUNS = Number(process.env["DEMO_RUNS"] ?? 10);
/** Each has a range of its own, which two nodes take from each other. */
const LANES = Math.min(4, Math.ceil(RUNS / 5));
/** The shortest that a keyspace may have. */
const LEASE = { leaseDurationMs: 1_500, renewIntervalMs: 500 };
const TAKE_OVER_TIMEOUT_MS = 60_000;
const HOUR_S = 3_600;
/** For calls to the directory, whose leader may just have been killed. */
const PATIENT = { deadlineMs: 30_000 };

let cluster: RealCluster;
let client: Client;
const folder = freshFolder();
const nodes: NodeProcess[] = [];

beforeAll(async () => {
  cluster = await RealCluster.start();
  client = realClient(cluster.endpoints, "operator");
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.kill()));
  client.close();
});

/** Of what goes wrong, each begins when the range was granted anew; answers how it ends. */
const TROUBLES: Readonly<Record<string, (from: NodeProcess) => End | Promise<End>>> = {
  "frozen owner": (from) => {
    from.freeze();
    return () => from.thaw();
  },
  none: () => () => {},
  "killed leader": async () => {
    const leader = await leaderOfShard();
    await cluster.kill(leader);
    return async () => {
      await cluster.startServer(leader);
      await cluster.waitReady([leader]);
    };
  },
  "blocked event loop": async (from) => {
    await from.blockLoop();
    return () => {};
  },
  "late answers": (from) => {
    const held = { kind: "held", msMin: 1_000, msMax: 3_000 } as const;
    return from.ways.impose(held, ["back"]);
  },
  "wall clock ahead": (from) => {
    from.setWallClock(HOUR_S);
    return () => from.setWallClock(0);
  },
  "paused leader": async () => {
    const leader = await leaderOfShard();
    cluster.signal(leader, "SIGSTOP");
    return () => cluster.signal(leader, "SIGCONT");
  },
  "wall clock behind": (from) => {
    from.setWallClock(-HOUR_S);
    return () => from.setWallClock(0);
  },
};

type End = () => void | Promise<void>;

async function leaderOfShard(): Promise<number> {
  let leader: number | undefined;
  await until(async () => (leader = await cluster.leaderOf(1)) !== undefined);
  return leader ?? 0;
}

/** One at a time is without a server: two would be without a quorum. */
let serversInTrouble: Promise<unknown> = Promise.resolve();

function alone<T>(run: () => Promise<T>): Promise<T> {
  const done = serversInTrouble.then(run);
  serversInTrouble = done.catch(() => {});
  return done;
}

/** A keyspace of one range, which goes from one node to the other and back. */
class Lane {
  readonly #keyspace: string;
  #owner: NodeProcess;
  #next: NodeProcess;

  private constructor(keyspace: string, owner: NodeProcess, next: NodeProcess) {
    this.#keyspace = keyspace;
    this.#owner = owner;
    this.#next = next;
  }

  static async start(at: number): Promise<Lane> {
    const name = `shop${at}`;
    const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
    const keyspace = { name, ...kind, dataKind: "none", ...LEASE } as const;
    await client.keyspaces.createKeyspace(keyspace, PATIENT);
    await client.keyspaces.defineRanges({ keyspace: name, splitKeys: [] }, PATIENT);
    const { endpoints } = cluster;
    const start = (nodeId: string): Promise<NodeProcess> =>
      NodeProcess.start({ nodeId, endpoints, folder });
    const pair = await Promise.all([start(`n${2 * at + 1}`), start(`n${2 * at + 2}`)]);
    nodes.push(...pair);
    const lane = new Lane(name, ...pair);
    await lane.#grantTo(pair[0], false);
    return lane;
  }

  /** The range changes hands; both are asked until the old owner has answered all. */
  async change(trouble: string): Promise<{ readonly heard: Heard[]; readonly from: string }> {
    const heard: Heard[] = [];
    const [from, to] = [this.#owner, this.#next];
    const [old, next] = [
      new Probes(from, this.#keyspace, heard),
      new Probes(to, this.#keyspace, heard),
    ];
    let end: End = () => {};
    try {
      const epoch = await this.#servedBy(from, old);
      old.start(epoch);
      await this.#grantTo(to, trouble.endsWith("leader"));
      end = (await TROUBLES[trouble]?.(from)) ?? end;
      next.start(await this.#servedBy(to, next));
      await end();
      end = () => {};
      await old.send("put", epoch);
      await old.stop();
      await next.stop();
      [this.#owner, this.#next] = [to, from];
      return { heard, from: from.nodeId };
    } finally {
      await end();
      old.close();
      next.close();
    }
  }

  async #present(): Promise<Descriptor> {
    const request = { keyspace: this.#keyspace, key: new Uint8Array(1), isPosition: true };
    const { route } = await client.directory.lookup(request, PATIENT);
    return route.descriptor;
  }

  /** When the present lease ends, or with `handOver` when its owner stops. */
  async #grantTo(node: NodeProcess, handOver: boolean): Promise<void> {
    const { descriptorRevision, epoch, group, rangeId } = await this.#present();
    const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
    const item = { rangeId, ...expected, nodeId: node.nodeId, incarnation: undefined };
    await client.ownership.grant({ group, items: [item], onlyUnowned: false, handOver }, PATIENT);
  }

  /** The epoch under which the node owns the range, and serves it. */
  async #servedBy(node: NodeProcess, probes: Probes): Promise<Epoch> {
    let epoch = 0 as Epoch;
    let seen = "";
    const isServed = async (): Promise<boolean> => {
      const { owner, ...descriptor } = await this.#present();
      ({ epoch } = descriptor);
      seen = `${owner?.nodeId ?? "nobody"} owns it under ${epoch}`;
      // On a machine that is busy enough its lease ends while it takes the range over.
      if (owner === undefined) await this.#grantTo(node, false);
      if (owner?.nodeId !== node.nodeId) return false;
      const { refused } = await probes.send("put", epoch);
      seen += `, and says ${refused}`;
      return refused === undefined;
    };
    try {
      await until(isServed, TAKE_OVER_TIMEOUT_MS);
    } catch (error) {
      const words = node.output.split("\n").slice(-40).join("\n");
      throw new Error(`${node.nodeId} does not serve ${this.#keyspace}: ${seen}\n${words}`, {
        cause: error,
      });
    }
    return epoch;
  }
}

test("an acceptance counts as false when the node first saw the request after the next epoch", () => {
  const one = { nodeId: "n1", what: "put", epoch: 10, refused: undefined } as const;
  const next = { ...one, nodeId: "n2", epoch: 11, earliestMs: 30, heardMs: 40 };
  const waiting = { ...one, earliestMs: 50, heardMs: 60 };
  expect(falseAcceptances([next, { ...one, earliestMs: 39, heardMs: 60 }])).toEqual([]);
  expect(falseAcceptances([next, { ...waiting, refused: "STALE_EPOCH" }])).toEqual([]);
  expect(falseAcceptances([next, waiting])).toEqual(["n1 put under 10, 10 ms after n2's 11"]);
});

test(
  `in ${RUNS} changes of owner nothing is accepted under an epoch that is over`,
  async () => {
    const troubles = Object.keys(TROUBLES);
    let run = 0;
    const work = async (lane: Lane): Promise<void> => {
      while (run < RUNS) {
        const trouble = troubles[run++ % troubles.length] ?? "none";
        const change = (): ReturnType<Lane["change"]> => lane.change(trouble);
        const { from, heard } = await (trouble.endsWith("leader") ? alone(change) : change());
        expect(falseAcceptances(heard), trouble).toEqual([]);
        const old = heard.filter(({ nodeId }) => nodeId === from);
        expect(old.some(({ refused }) => refused === undefined)).toBe(true);
        expect(old.some(({ refused }) => refused !== undefined)).toBe(true);
      }
    };
    const lanes = await Promise.all(Array.from({ length: LANES }, (_, at) => Lane.start(at)));
    await Promise.all(lanes.map(work));
  },
  120_000 + RUNS * 30_000,
);
