/** What must hold of the stores and the moves of nodes that copy with their own tool. */

import type { MoveRecord } from "../../../../src/directory/machine/shard/moves/records.ts";
import { must } from "../../properties/must.ts";
import { orphanOf } from "../checks/copy-checks.ts";
import { describeRange } from "../checks/map-checks.ts";
import { HEALS, LIKE_MOVERS, WRITES_KEPT } from "../checks/properties.ts";
import type { Load } from "../load.ts";
import type { Scene } from "./faults.ts";
import { isToolNode } from "./layout.ts";
import type { ToolData } from "./nodes.ts";

/** A keyspace's clients, and its rows on the nodes with their own tool. */
export interface ToolLoad {
  readonly load: Load;
  readonly data: ToolData;
}

/** Holds during faults too. Later writes would hide a wrong value before the nodes are at rest. */
export function checkOwners({ world }: Scene, { load }: ToolLoad): void {
  for (const range of world.map.rangesOf(load.keyspace.name)) {
    const { acceptedEpoch, epoch, keyspaceId, owner } = range;
    if (!owner || acceptedEpoch !== epoch || keyspaceId !== load.keyspace.keyspaceId) continue;
    const wrong = load.wrongOn(owner.nodeId, range);
    if (wrong !== undefined) must(false, WRITES_KEPT, `${wrong}, in ${describeRange(range)}`);
  }
}

/** Checks that no move joins the two kinds of node, and counts the steps and causes of moves. */
export function checkMoves({ world }: Scene, counted: Set<string>): void {
  for (const { moves, untrusted } of world.map.shards.values()) {
    for (const move of [...moves.finished.values(), ...moves.unfinished()]) {
      // The range goes back to its source then, which would hide a release that came too early.
      // It is judged once: a later mark of the same node is about a later grant.
      const back = `${move.rangeId} ${move.moveId} went back`;
      const isNew = move.reason.endsWith("went back") && !counted.has(back);
      if (isNew) counted.add(back);
      const mark = isNew ? untrusted.get(move.rangeId) : undefined;
      if (mark?.nodeId === move.toNodeId && mark.epoch > move.epoch)
        must(false, WRITES_KEPT, `${describeMove(move)} was cut over to an incomplete copy`);
      const isOfTools = isToolNode(move.senderId);
      if (isOfTools !== isToolNode(move.toNodeId))
        must(false, LIKE_MOVERS, `${describeMove(move)} joins two kinds of mover`);
      for (const what of isOfTools ? [`step ${move.step}`, `cause ${move.cause}`] : []) {
        const name = `${move.rangeId} ${move.moveId} ${what}`;
        if (!counted.has(name)) world.events.count(what);
        counted.add(name);
      }
    }
  }
}

/** Names a range that its owner does not serve. */
export function notServed({ nodes, world }: Scene, { load }: ToolLoad): string | undefined {
  const { name } = load.keyspace;
  const ranges = world.map.rangesOf(name);
  if (ranges.length === 0) return `${name} is in no shard`;
  const idle = ranges.find(({ epoch, owner, startKey }) => {
    const id = owner?.nodeId ?? "";
    const ofLibrary = world.processes.get(id)?.node?.ranges() ?? [];
    const ofTool = nodes.processes.get(id)?.node.heartbeat;
    const held = ofTool?.rangeOf(name, startKey);
    if (held !== undefined) return held.epoch !== epoch || ofTool?.serves(held) !== true;
    return !ofLibrary.some((one) => one.keyspace === name && one.epoch === epoch);
  });
  return idle && `nobody serves ${describeRange(idle)}`;
}

/** Names a node that has rows of a range which it does not own. */
export function strayRows({ nodes, world }: Scene, { data, load }: ToolLoad): string | undefined {
  for (const range of world.map.rangesOf(load.keyspace.name)) {
    const strangers = nodes.ids.filter((id) => id !== range.owner?.nodeId);
    const id = strangers.find((one) => data.rowsOn(one, range).length > 0);
    if (id !== undefined) return `${id} has orphaned rows of ${describeRange(range)}`;
  }
  return orphanOf(world, load);
}

/** Names one of these nodes that has any row of the keyspace. */
export function anyRows(ids: readonly string[], { data, load }: ToolLoad): string | undefined {
  const id = ids.find((one) => data.rowsOn(one).length > 0);
  const { keyspaceId, name } = load.keyspace;
  return id && `${id} still has rows of ${name} (keyspace ${keyspaceId})`;
}

export function unfinishedMove({ world }: Scene): string | undefined {
  const [move] = [...world.map.shards.values()].flatMap(({ moves }) => [...moves.unfinished()]);
  return move && `${describeMove(move)} is still at ${move.step}`;
}

/** Every key reads back and takes a write, and each has had one writer at a time. */
export async function checkAllKeys({ world }: Scene, { load }: ToolLoad): Promise<void> {
  for (const call of [(key: string) => load.read(key), (key: string) => load.write("put", key)]) {
    const answered = await world.pacer.wait(Promise.all(load.keys.map(call)));
    const key = load.keys[answered.indexOf(false)];
    const what = `key ${key} of ${load.keyspace.name} is not served after healing`;
    must(key === undefined, HEALS, what);
  }
  load.checkOneWriter();
}

function describeMove({ cause, moveId, rangeId, senderId, toNodeId }: MoveRecord): string {
  return `move ${moveId} of ${rangeId} from ${senderId} to ${toNodeId} (${cause})`;
}
