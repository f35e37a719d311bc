/** Heartbeat nodes that copy their own data, on a virtual cluster. */

import { expect } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { CreateKeyspaceRequest, StartMoveRequest } from "../../../../src/common/wire/api.ts";
import { CopyingNode, type CopyingPorts, type CopyMessage } from "../../../kit/copying/node.ts";
import { CopyingStore } from "../../../kit/copying/store.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { type VirtualClusterOptions, WAIT } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { type NodeOptions, Rig } from "./rig.ts";

/** Five in each of the four ranges. */
export const KEYS = ["a", "g", "m", "t"].flatMap((start) =>
  [1, 2, 3, 4, 5].map((at) => start + at),
);

type CopierOptions = Partial<CopyingPorts> & Pick<NodeOptions, "at">;

export class CopyingRig extends Rig {
  readonly copiers = new Map<string, CopyingNode>();
  readonly stores = new Map<string, CopyingStore>();
  /** The last acknowledged value of each key. */
  readonly written = new Map<string, string>();
  /** A message between nodes is delivered when this resolves, and lost if it resolves to false. */
  carry: (message: CopyMessage) => boolean | Promise<boolean> = () => true;

  beforeDrop: Promise<unknown> | undefined;

  /** The node "a" has all four ranges of a keyspace with local data, and `KEYS` are written. */
  static async withData(
    keyspace: Partial<CreateKeyspaceRequest> = {},
    options: VirtualClusterOptions & { a?: CopierOptions } = {},
  ): Promise<CopyingRig> {
    const rig = new CopyingRig(options);
    await rig.until(() => rig.root.version > 1);
    await rig.addKeyspace({ dataKind: "local", ...keyspace });
    const a = rig.copier("a", options.a);
    await rig.pass(500);
    if (keyspace.placement !== "auto") for (const key of "agmt") await rig.grant(key, "a");
    await rig.until(() => a.heartbeat.served.length === 4);
    for (const key of KEYS) await rig.write(key, `first ${key}`);
    return rig;
  }

  /** Starts a process of the node on its store. */
  copier(nodeId: string, { at, ...ports }: CopierOptions = {}): CopyingNode {
    const uuid = (this.stores.size + 1).toString(16).padStart(32, "a");
    const store = ports.store ?? this.stores.get(nodeId) ?? new CopyingStore(uuid);
    this.stores.set(nodeId, store);
    const node: CopyingNode = new CopyingNode({
      nodeId,
      store,
      launch: (own) => this.launch(nodeId, { ...own, ...(at && { at }) }),
      work: async (step) => {
        await pass(this.clock, step === "idle" ? 20 : 1);
        if (step === "drop") await this.beforeDrop;
        if (node.heartbeat.exit !== undefined) await new Promise(() => {});
      },
      send: async (address, message) => {
        if (!(await this.carry(message))) return false;
        const receiver = this.copiers.get(there(address.split(":")[0]));
        return receiver?.heartbeat.exit === undefined && (await there(receiver).receive(message));
      },
      ...ports,
    });
    this.copiers.set(nodeId, node);
    return node;
  }

  /** Starts the node, and waits until it has checked in. */
  async joined(nodeId: string, options: CopierOptions = {}): Promise<CopyingNode> {
    const node = this.copier(nodeId, options);
    await this.pass(500);
    return node;
  }

  servingId(key: string): string | undefined {
    const serves = ({ heartbeat }: CopyingNode): boolean => {
      const range = heartbeat.rangeOf("demo", utf8ToBytes(key));
      return range !== undefined && heartbeat.serves(range);
    };
    return [...this.copiers].find(([, node]) => serves(node))?.[0];
  }

  async write(key: string, value: string): Promise<void> {
    expect(await this.#access(key, value)).toEqual({ value });
    this.written.set(key, value);
  }

  async expectAllWrites(): Promise<void> {
    for (const [key, value] of this.written) expect(await this.#access(key)).toEqual({ value });
  }

  async tryMove(key: string, toNodeId: string, more: Partial<StartMoveRequest> = {}) {
    const { group } = await this.rangeAt(key);
    const request = { requestId: freshId(), ...(await this.expected(key)), group, toNodeId };
    return await this.result(this.at().moves.startMove({ ...request, ...more }, WAIT));
  }

  /** Starts a move, and returns its name and a way to read it. */
  async startMove(key: string, toNodeId: string, more: Partial<StartMoveRequest> = {}) {
    const { header, move } = await this.answer(this.tryMove(key, toNodeId, more));
    const named = { group: header.group, moveId: move.moveId };
    const now = async () => (await this.answer(this.at().moves.getMove(named, WAIT))).move;
    const reaches = async (step: string, limitMs = 20_000) => {
      for (let ms = 0; ms < limitMs && (await now()).step !== step; ms += 100) await this.pass(100);
      const last = await now();
      expect(last.step, last.reason).toBe(step);
      return last;
    };
    return { named, now, reaches };
  }

  async problems(): Promise<string[]> {
    const { problems } = await this.answer(this.at().directory.getVerdict({}, WAIT));
    return problems.map(({ cause, kind }) => `${kind}: ${cause}`);
  }

  async drainNode(nodeId: string): Promise<void> {
    await this.answer(this.at().ownership.drainNode({ requestId: freshId(), nodeId }, WAIT));
  }

  /** How many ranges each of these nodes serves. */
  counts(ids: string): number[] {
    return Array.from(ids, (id) => this.copiers.get(id)?.heartbeat.served.length ?? 0);
  }

  async #access(key: string, value?: string) {
    await this.until(() => this.servingId(key) !== undefined, 60_000);
    const node = there(this.copiers.get(there(this.servingId(key))));
    return await this.result(node.access({ keyspace: "demo", key: utf8ToBytes(key) }, value));
  }
}
