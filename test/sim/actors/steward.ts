/**
 * The operator of automatic placement: creates auto keyspaces, drains, undrains and removes storage
 * nodes, changes the rules, and deletes keyspaces while they are in use.
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import { Administrator, keyspaceNamed } from "./administrator.ts";
import { AUTO, AUTO_LOCAL, SPLIT_KEYS } from "./keyspaces.ts";

const RETRY_MS = 200;
const LEASE_MS = 2_100;
const WITHHELD = /crashes, .*(?:is tried again in|waits up to) (\d+)s/;

export class Steward extends Administrator {
  hasKeyspace = false;
  /** From now on, what the cluster's version does not allow is not asked for again. */
  mayGiveUp = false;
  #scratchCount = 0;
  #underWay = 0;

  /** However long it takes: the cluster may not have raised its version yet. */
  async createKeyspaces(): Promise<void> {
    if (!(await this.#untilDone(() => this.#create(AUTO, "none")))) return;
    this.hasKeyspace = true;
    this.samples.add(AUTO);
    await this.#untilDone(() => this.#create(AUTO_LOCAL, "local"));
    this.samples.addKeys(AUTO_LOCAL);
  }

  async act(): Promise<void> {
    this.#underWay++;
    try {
      await this.#actOnce();
    } finally {
      this.#underWay--;
    }
  }

  /** Ends every drain, once nothing that it has asked for can still arrive. */
  async undrainAll(): Promise<void> {
    do {
      await this.#undrainEach();
      await this.clock.passing(5 * RETRY_MS);
    } while (this.#underWay > 0);
    await this.#undrainEach();
  }

  /** The longest time for which `explain` says that a suspect stays unowned (law 44). */
  async withheldMs(): Promise<number> {
    const { directory, ownership } = this.client;
    let longestMs = 0;
    for (const keyspace of this.samples.keyspaces.filter((name) => name.startsWith(AUTO))) {
      for (const { descriptor } of (await directory.listRanges({ keyspace })).ranges) {
        const { message } = await ownership.explainRange({ rangeId: descriptor.rangeId });
        longestMs = Math.max(longestMs, 1_000 * Number(WITHHELD.exec(message)?.[1] ?? 0));
      }
    }
    return longestMs;
  }

  async #undrainEach(): Promise<void> {
    for (const nodeId of this.nodeIds) {
      const undrain = (): Promise<unknown> =>
        this.client.ownership.drainNode({ nodeId, undrain: true });
      if (!(await this.#untilDone(undrain))) return;
    }
  }

  async #actOnce(): Promise<void> {
    const { keyspaces, ownership } = this.client;
    const { prng, world } = this;
    const nodeId = prng.pick(this.nodeIds);
    switch (
      prng.pick(["drain", "undrain", "undrain", "rules", "remove", "remove", "scratch"] as const)
    ) {
      case "drain":
        await ownership.drainNode({ nodeId });
        return world.trace.count("drains");
      case "undrain":
        await ownership.drainNode({ nodeId, undrain: true });
        return;
      case "rules": {
        const reassignAfterMs = prng.pick([0, 0, 1_000]);
        await keyspaces.updateKeyspace({ keyspace: AUTO, placement: "auto", reassignAfterMs });
        return;
      }
      case "remove":
        return await this.#removeAbsent();
      case "scratch":
        return await this.#createAndDelete(`scratch${++this.#scratchCount}`);
    }
  }

  async #removeAbsent(): Promise<void> {
    const { nodes } = await this.client.directory.listNodes({});
    const node = nodes.find(({ sessionOpen }) => !sessionOpen) ?? nodes[0];
    if (node === undefined) return;
    await this.client.ownership.removeNode({ nodeId: node.nodeId, incarnation: node.incarnation });
    this.world.trace.count("nodesRemoved");
  }

  async #createAndDelete(keyspace: string): Promise<void> {
    // One that is left over would be balanced too, and blur the counts that are checked.
    if (!(await this.#untilDone(() => this.#create(keyspace, "none")))) return;
    await this.clock.passing(this.prng.nextInteger(0, 1_500));
    await this.#untilDone(async () => {
      while (!(await this.client.keyspaces.deleteKeyspace({ keyspace, force: true })).deleted);
    });
    this.world.trace.count("keyspacesDeleted");
  }

  #create(name: string, dataKind: "none" | "local"): Promise<unknown> {
    const splitKeys = SPLIT_KEYS.map(utf8ToBytes);
    const settings = { ...keyspaceNamed(name, LEASE_MS), dataKind, splitKeys };
    return this.client.keyspaces.createKeyspace({ ...settings, placement: "auto" });
  }

  /** An attempt of unknown outcome may have succeeded: then the next one finds it done. */
  async #untilDone(attempt: () => Promise<unknown>): Promise<boolean> {
    for (;;) {
      const { mayGiveUp } = this;
      try {
        await attempt();
        return true;
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        if (error.reason === "ALREADY_EXISTS" || error.reason === "NOT_FOUND") return true;
        if (error.reason === "DENIED" && mayGiveUp) return false;
        await this.clock.passing(RETRY_MS);
      }
    }
  }
}
