/**
 * The processes that serve one keyspace of accounts: Node nodes, or sidecars with their services,
 * and a gateway. Each member reaches the others and the server through proxies, which can be cut.
 */

import { once } from "node:events";
import { connect } from "node:net";
import path from "node:path";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import type { Cadastre } from "../../../src/index.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { type Passage, TcpProxy } from "../../chaos/faults/tcp-proxy.ts";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { rejectionOf } from "../../sim/data/rejection.ts";

export const LEASE_MS = 4_000;
export const SERVER = "server";
const KEY_PATH = "--key-path=/accounts/:key";
const POLL_MS = 200;

export interface Site {
  readonly cadastre: Cadastre;
  readonly endpoint: string;
  readonly cleanups: Cleanups;
  /** The further flags of the sidecars and the gateway. undefined: the members are Node nodes. */
  readonly sidecarFlags: readonly string[] | undefined;
}

export interface Member {
  readonly id: string;
  readonly port: number;
  readonly transferPort: number;
  readonly servicePort: number;
  readonly dataDir: string;
  /** The node or the sidecar. */
  node?: Running;
  service?: Running;
}

/** The connections from one process to the server or to a member. */
interface Link {
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly proxy: TcpProxy;
}

export class Fleet {
  readonly site: Site;
  readonly keyspace: string;
  readonly members: Member[] = [];
  gatewayPort = 0;
  /** How often an alarm's handler has begun, by what the processes have printed. */
  alarmRuns = 0;
  readonly #links: Link[] = [];
  readonly #started: Running[] = [];

  private constructor(site: Site, keyspace: string) {
    this.site = site;
    this.keyspace = keyspace;
  }

  static async start(site: Site, keyspace: string, size: number): Promise<Fleet> {
    const fleet = new Fleet(site, keyspace);
    const terms = { state: true, replicas: 3, partitions: 4, repairAfterMs: 2 * LEASE_MS };
    await site.cadastre.ensureKeyspace(keyspace, { ...terms, leaseMs: LEASE_MS });
    const folder = temporaryFolder(keyspace, site.cleanups);
    for (let at = 1; at <= size; at++) {
      const [port = 0, transferPort = 0, servicePort = 0] = await freePorts(3);
      const id = `${keyspace}-${at}`;
      fleet.members.push({ id, port, transferPort, servicePort, dataDir: path.join(folder, id) });
    }
    for (const member of fleet.members) {
      await fleet.link(member.id);
      if (site.sidecarFlags !== undefined) await fleet.startService(member);
      fleet.startNode(member);
    }
    fleet.gatewayPort = there((await freePorts(1))[0]);
    const flags = [`--keyspace=${keyspace}`, KEY_PATH, `--listen=127.0.0.1:${fleet.gatewayPort}`];
    fleet.spawn("gateway", BINARY, ["gateway", ...flags]);
    await fleet.untilWhole();
    return fleet;
  }

  /** Puts proxies in the way of the processes that are started under this name. */
  async link(from: string): Promise<void> {
    const targets = [
      { to: SERVER, port: Number(this.site.endpoint.split(":")[1]) },
      ...this.members
        .filter(({ id }) => id !== from)
        .flatMap(({ id, port, transferPort }) =>
          [port, transferPort].map((port) => ({ to: id, port })),
        ),
    ];
    for (const { port, to } of targets) {
      const proxy = await TcpProxy.start(`127.0.0.1:${port}`, Prng.fromSeed(port));
      this.site.cleanups.add(() => proxy.close());
      this.#links.push({ from, to, port, proxy });
    }
  }

  /** Applies to both directions of the connections that either side has opened. */
  setLinks(one: string, others: readonly string[], passage: Passage): void {
    for (const { from, proxy, to } of this.#links) {
      const other = from === one ? to : to === one ? from : "";
      if (!others.includes(other)) continue;
      proxy.setPassage("out", passage);
      proxy.setPassage("back", passage);
    }
  }

  spawn(name: string, script: string, args: readonly string[]): Running {
    const own = this.#links.filter(({ from }) => from === name);
    const detours = own.map(({ port, proxy }) => [port, Number(proxy.address.split(":")[1])]);
    const running = start(script, args, {
      cleanups: this.site.cleanups,
      ipc: script !== BINARY,
      keepsTail: true,
      env: {
        CADASTRE_ENDPOINTS: this.site.endpoint,
        DETOURS: JSON.stringify(Object.fromEntries(detours)),
        NODE_OPTIONS: `--require ${JSON.stringify(scriptPath("state-ledger/detour.cjs"))}`,
      },
      onOutput: (text) => (this.alarmRuns += text.split("an alarm runs").length - 1),
    });
    this.#started.push(running);
    return running;
  }

  startNode(member: Member): void {
    const { dataDir, id, port, servicePort, transferPort } = member;
    const { sidecarFlags } = this.site;
    if (sidecarFlags === undefined) {
      const args = [id, this.keyspace, `${port}`, `${transferPort}`, dataDir];
      member.node = this.spawn(id, scriptPath("state-ledger/node.ts"), args);
      return;
    }
    member.node = this.spawn(id, BINARY, [
      "sidecar",
      id,
      `--keyspace=${this.keyspace}`,
      KEY_PATH,
      "--state",
      ...sidecarFlags,
      `--listen=127.0.0.1:${port}`,
      `--upstream=127.0.0.1:${servicePort}`,
      `--transfer-port=${transferPort}`,
      `--data-dir=${dataDir}`,
      "--timeout=30s",
    ]);
  }

  async startService(member: Member): Promise<void> {
    const args = [`${member.servicePort}`, `${member.port}`];
    member.service = this.spawn("service", scriptPath("state-ledger/service.ts"), args);
    await member.service.says("listening");
  }

  async rangeOf(key: string | Uint8Array): Promise<Descriptor> {
    const { directory } = this.site.cadastre.client;
    const isPosition = typeof key !== "string";
    return (await directory.lookup({ keyspace: this.keyspace, key, isPosition })).route.descriptor;
  }

  async ownerOf(key: string): Promise<Member | undefined> {
    const { owner } = await this.rangeOf(key);
    return this.members.find(({ id }) => id === owner?.nodeId);
  }

  /** Waits until all members run, every range has an owner and three copies, and nothing moves. */
  async untilWhole(): Promise<void> {
    const { directory, moves } = this.site.cadastre.client;
    const { keyspace } = this;
    const isWhole = async (): Promise<boolean> => {
      await pace(POLL_MS);
      const ended = this.members.find(({ node }) => node?.isRunning() !== true);
      if (ended !== undefined) throw new Error(`${ended.id} has ended: ${ended.node?.output()}`);
      // The session of a process that was killed stays open for a while.
      if (!(await Promise.all(this.members.map(isListening))).every(Boolean)) return false;
      const { nodes } = await directory.listNodes({});
      const open = nodes.filter(({ sessionOpen }) => sessionOpen).map(({ nodeId }) => nodeId);
      const { ranges } = await directory.listRanges({ keyspace });
      const unfinished = (await moves.listMoves({ keyspace, unfinishedOnly: true })).moves;
      return (
        this.members.every(({ id }) => open.includes(id)) &&
        unfinished.every(({ step }) => step === "settle") &&
        ranges.every(({ descriptor: { owner, replicas } }) => {
          return owner !== undefined && replicas.filter(({ inSync }) => inSync).length === 3;
        })
      );
    };
    await until(isWhole, `${keyspace} is whole`, 2 * WAIT_MS);
  }

  /**
   * The faults follow a range from owner to owner, so the planner may park it as their cause (law
   * 44). This ends the wait as an operator would, and returns the ids of such ranges.
   */
  async unpark(): Promise<string[]> {
    const { directory, ownership } = this.site.cadastre.client;
    const { ranges } = await directory.listRanges({ keyspace: this.keyspace });
    const granted = [];
    for (const { descriptor: range } of ranges) {
      const { group, owner, rangeId, replicas } = range;
      if (owner !== undefined) continue;
      // The range may have been split since.
      const explained = await ownership.explainRange({ rangeId }).catch(() => undefined);
      if (explained?.reason !== "parked") continue;
      for (const { nodeId } of replicas.filter(({ inSync }) => inSync)) {
        const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
        await rejectionOf(ownership.grant({ group, items, onlyUnowned: true }));
      }
      granted.push(rangeId);
    }
    return granted;
  }

  /** For failures: what the cluster says of each range, and the end of each member's output. */
  async report(): Promise<string> {
    const { directory, ownership } = this.site.cadastre.client;
    const lines = [];
    for (const { descriptor } of (await directory.listRanges({ keyspace: this.keyspace })).ranges) {
      const { rangeId } = descriptor;
      lines.push(`${rangeId}: ${(await ownership.explainRange({ rangeId })).message}`);
    }
    for (const { id, node } of this.members) {
      lines.push(
        `${id}:`,
        node?.stderr().slice(-2_000),
        node?.stdout().replaceAll("an alarm runs\n", "").slice(-2_000),
      );
    }
    return lines.join("\n");
  }

  async stop(): Promise<void> {
    await Promise.all(this.#started.map((one) => one.stop("SIGKILL")));
  }
}

async function isListening({ port }: Member): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  const error = await once(socket, "connect").then(
    () => undefined,
    (failure: Error) => failure,
  );
  socket.destroy();
  return error === undefined;
}
