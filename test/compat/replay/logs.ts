/** Stored logs of the machines, and their replay on the machines of any release. */

import { createHash } from "node:crypto";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { encode } from "../../../src/common/base/codec.ts";
import type { RootRequest } from "../../../src/directory/machine/root/commands.ts";
import { ROOT } from "../../../src/directory/machine/root/features.ts";
import { SHARD } from "../../../src/directory/machine/shard/features.ts";
import type { EntryMeta } from "../../../src/directory/machine/group.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";

export interface Log {
  readonly group: GroupId;
  readonly generation: number;
  /** The snapshot that it continues, in base64. Empty: it begins with the first entry. */
  readonly start: string;
  /** Each request is in base64, and a noop is empty. */
  readonly entries: [meta: EntryMeta, request: string][];
}

export interface Digests {
  /** Of the state after the last entry. */
  readonly state: string;
  /** Of every answer, and of the state after every entry. */
  readonly trail: string;
}

export type RecordedLog = Log & { readonly digests: Digests };
export const MACHINES = { RootMachine, ShardMachine };

export function fileOf(version: number): URL {
  return new URL(`logs/version-${version}.json.br`, import.meta.url);
}

export function catalogOf({ group }: Pick<Log, "group">): typeof ROOT {
  return group === 0 ? ROOT : (SHARD as unknown as typeof ROOT);
}

/** Names a stored form of a command, such as "shard grant 5". */
export function formName(group: number, kind: string, tag: number | undefined): string {
  return `${group === 0 ? "root" : "shard"} ${kind} ${tag}`;
}

export function formOfRequest(log: Log, { command }: RootRequest): string {
  return formName(log.group, command.kind, encode(catalogOf(log).commandCodec, command)[0]);
}

export function snapshotOf(machine: Pick<RootMachine, "openCut">): string {
  const cut = machine.openCut();
  const pieces = [];
  for (let piece = cut.next(); piece !== undefined; piece = cut.next()) pieces.push(piece);
  cut.close();
  return Buffer.concat(pieces).toString("base64");
}

/** Both machines have the methods that a replay uses, so one type stands for them. */
export function startOf(log: Omit<Log, "entries">, machines = MACHINES): RootMachine {
  const machine =
    log.group === 0
      ? new machines.RootMachine(log.generation)
      : (new machines.ShardMachine(log.group, log.generation) as unknown as RootMachine);
  if (log.start === "") return machine;
  const restore = machine.beginRestore();
  restore.accept(Uint8Array.fromBase64(log.start));
  const restored = restore.finish();
  if (!restored.ok) throw new Error(restored.error);
  return machine;
}

export function requestOf(machine: RootMachine, text: string): RootRequest | undefined {
  if (text === "") return undefined;
  const request = machine.decodeRequest(Uint8Array.fromBase64(text));
  if (!request.ok) throw new Error(request.error);
  return request.value;
}

export function replay(log: Log, machines = MACHINES): Digests {
  const machine = startOf(log, machines);
  const trail = createHash("sha256");
  for (const [meta, text] of log.entries) {
    const { answer } = machine.apply(meta, requestOf(machine, text));
    if (answer !== undefined) trail.update(machine.encodeAnswer(answer));
    trail.update(machine.digest());
  }
  return { state: machine.digest(), trail: trail.digest("hex").slice(0, 16) };
}
