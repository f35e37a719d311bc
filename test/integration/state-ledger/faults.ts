/** What happens to a fleet under load. Each fault aims at one account's owner, and then heals. */

import { rm } from "node:fs/promises";
import { expect } from "vitest";
import { positionOf } from "../../../src/common/keys/position.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { OPEN } from "../../chaos/faults/tcp-proxy.ts";
import { holdFor, pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { rejectionOf } from "../../sim/data/rejection.ts";
import { ACCOUNTS, type Callers } from "./callers.ts";
import { type Fleet, LEASE_MS, type Member, SERVER } from "./fleet.ts";

export interface Scene {
  readonly fleet: Fleet;
  readonly callers: Callers;
  readonly key: string;
  readonly owner: Member;
}

type Fault = (scene: Scene) => Promise<void>;

export const FAULTS: Readonly<Record<string, Fault>> = {
  "kill and restart at once": ({ fleet, owner }) => kill(fleet, owner),
  "kill of all": async ({ fleet }) => {
    await Promise.all(fleet.members.map((member) => kill(fleet, member)));
  },
  "short pause": ({ owner }) => paused(owner, () => holdFor(LEASE_MS / 3)),
  "pause beyond the lease": (scene) => paused(scene.owner, () => untilServedElsewhere(scene)),
  "cut from the server": (scene) => cut(scene, [SERVER], () => untilServedElsewhere(scene)),
  "cut from the peers": (scene) => cut(scene, peersOf(scene), () => holdFor(LEASE_MS)),
  // The owner dies with writes that no copy has.
  "cut, then kill": async (scene) => {
    const { callers } = scene;
    let sending: Promise<unknown> | undefined;
    await cut(scene, peersOf(scene), async () => {
      // The other callers may all be waiting already.
      const calls = ACCOUNTS.map((key) => callers.auditor.begin(key, { amount: 1, ending: 200 }));
      sending = Promise.all(calls.map((call) => callers.send(call)));
      await holdFor(1_000);
      await there(scene.owner.node).stop("SIGKILL");
    });
    await untilServedElsewhere(scene);
    scene.fleet.startNode(scene.owner);
    await sending;
  },
  "lost disk": async (scene) => {
    const { fleet, owner } = scene;
    const { ownership } = fleet.site.cadastre.client;
    await there(owner.node).stop("SIGKILL");
    await rm(owner.dataDir, { recursive: true });
    await untilServedElsewhere(scene);
    await insist(() => ownership.removeNode({ nodeId: owner.id, acceptDataLoss: true }));
    fleet.startNode(owner);
  },
  move: async (scene) => {
    const { fleet, key } = scene;
    await insist(async () => {
      const range = await fleet.rangeOf(key);
      const holders = range.replicas.map(({ nodeId }) => nodeId);
      const toNodeId = there(fleet.members.find(({ id }) => !holders.includes(id))).id;
      const request = { ...expectedOf(range), toNodeId, settleMs: 100 };
      await fleet.site.cadastre.client.moves.startMove(request);
    });
    await untilServedElsewhere(scene);
  },
  // The split falls exactly before the account's entries.
  split: async ({ fleet, key }) => {
    const splitKey = positionOf("xxh64", Buffer.from(key));
    const { ownership } = fleet.site.cadastre.client;
    await insist(async () => {
      const range = await fleet.rangeOf(key);
      if (Buffer.from(splitKey).equals(range.span.startKey)) return true;
      const request = { group: range.group, range: expectedOf(range), splitKey };
      await ownership.splitRange({ ...request, atOnce: false });
      return false;
    });
  },
};

export const SERVICE_FAULTS: Readonly<Record<string, Fault>> = {
  "kill of a service": async ({ fleet, owner }) => {
    await there(owner.service).stop("SIGKILL");
    await holdFor(1_000);
    await fleet.startService(owner);
  },
  "pause of a service": async ({ owner }) => {
    there(owner.service).child.kill("SIGSTOP");
    await holdFor(LEASE_MS);
    there(owner.service).child.kill("SIGCONT");
  },
  "call after the response": async ({ callers, fleet, key }) => {
    const call = callers.auditor.begin(key, { amount: 1, ending: 200 });
    await callers.insist(call);
    const answers = fleet.members.map((member) => control(member, "/late", call.order.id));
    const statuses = (await Promise.all(answers)).flatMap((text) => JSON.parse(text) as number[]);
    expect(new Set(statuses)).toEqual(new Set([410]));
  },
  "call after a cut has cost the key": (first) =>
    withHeldOrder(first, (scene, callLate) =>
      cut(scene, [SERVER], () => untilServedElsewhere(scene).then(callLate)),
    ),
  // The sidecar wakes up with the service's call waiting, before it can know of the new owner.
  "call after a pause has cost the key": (first) =>
    withHeldOrder(first, async (scene, callLate) => {
      let calling: Promise<void> | undefined;
      await paused(scene.owner, async () => {
        await untilServedElsewhere(scene);
        calling = callLate();
        await holdFor(500);
      });
      await calling;
    }),
};

async function kill(fleet: Fleet, member: Member): Promise<void> {
  await there(member.node).stop("SIGKILL");
  fleet.startNode(member);
}

async function paused({ node }: Member, meanwhile: () => Promise<void>): Promise<void> {
  there(node).child.kill("SIGSTOP");
  await meanwhile();
  there(node).child.kill("SIGCONT");
}

async function cut(
  { fleet, owner }: Scene,
  others: readonly string[],
  meanwhile: () => Promise<void>,
): Promise<void> {
  let isMet = false;
  fleet.setLinks(owner.id, others, { kind: "swallowed", onMet: () => (isMet = true) });
  await Promise.all([meanwhile(), until(() => isMet, "the cut has swallowed something")]);
  fleet.setLinks(owner.id, others, OPEN);
}

function peersOf({ fleet }: Scene): string[] {
  return fleet.members.map(({ id }) => id);
}

/** Waits until another member owns the key, and has acknowledged an order. */
async function untilServedElsewhere({ callers, fleet, key, owner }: Scene): Promise<void> {
  const hasMoved = async (): Promise<boolean> => ((await fleet.ownerOf(key)) ?? owner) !== owner;
  await until(hasMoved, `${key} has left ${owner.id}`, WAIT_MS);
  await callers.insist(callers.auditor.begin(key, { amount: 1, ending: 200 }));
}

/** Repeats an operator's request while the cluster rejects it, or while it returns false. */
function insist(request: () => Promise<unknown>): Promise<void> {
  const isDone = async (): Promise<boolean> => {
    let result: unknown;
    const rejection = await rejectionOf(request().then((value) => (result = value)));
    await pace(200);
    return rejection === undefined && result !== false;
  };
  return until(isDone, `the cluster accepts ${String(request)}`, 2 * WAIT_MS);
}

/**
 * Has the owner's service keep an order open while `lose` takes the key away. The late call writes
 * a balance that no entries add up to, and the service then responds as usual.
 */
async function withHeldOrder(
  scene: Scene,
  lose: (scene: Scene, callLate: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { callers, fleet, key } = scene;
  const call = callers.auditor.begin(key, { amount: 1, ending: 200 });
  const { id } = call.order;
  // The key may move before the order arrives, so every service is ready to hold it.
  await Promise.all(fleet.members.map((member) => control(member, "/hold", id)));
  const holder = (): Member | undefined =>
    fleet.members.find(({ service }) => service?.output().includes(`${id} is held`));
  const sending = callers.send(call);
  await until(() => holder() !== undefined, `a service holds ${id}`, WAIT_MS);
  const owner = there(holder());
  // These have no URL for the order yet, so they only stop waiting for it.
  for (const other of fleet.members) if (other !== owner) await control(other, "/late", id);
  await lose({ ...scene, owner }, async () => {
    expect(JSON.parse(await control(owner, "/late", id))).toHaveLength(2);
  });
  await sending;
}

async function control({ servicePort }: Member, path: string, body: string): Promise<string> {
  return (await fetch(`http://127.0.0.1:${servicePort}${path}`, { method: "POST", body })).text();
}
