/**
 * A module for `node --import`. It saves the entries that the machines of this process apply, in
 * the folder that CAPTURED_LOGS names. record.ts chooses among them.
 */

import { appendFileSync } from "node:fs";
import path from "node:path";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import { type Log, snapshotOf } from "./logs.ts";

const ENTRIES_MAX = 400;
const TEXT_MAX = 100_000;
const file = path.join(process.env["CAPTURED_LOGS"] ?? ".", `${process.pid}.jsonl`);
/** By state, because a restored snapshot replaces it, and a new log begins there. */
const logs = new WeakMap<object, Log>();
const grown = new Set<Log>();

for (const prototype of [RootMachine.prototype, ShardMachine.prototype as never]) {
  const apply = Reflect.get(prototype, "apply");
  prototype.apply = function (meta, request) {
    const log = logs.getOrInsertComputed(this.state, () => ({
      group: this.group,
      start: this.revision === 0 ? "" : snapshotOf(this),
      generation: this.state.generation,
      entries: [],
    }));
    if (log.entries.length < ENTRIES_MAX) {
      const bytes = request && RootMachine.prototype.encodeRequest.call(this, request);
      log.entries.push([meta, bytes?.toBase64() ?? ""]);
      grown.add(log);
    }
    return apply.call(this, meta, request);
  };
}

function save(): void {
  const texts = [...grown].map((log) => `${JSON.stringify(log)}\n`);
  grown.clear();
  appendFileSync(file, texts.filter((text) => text.length < TEXT_MAX).join(""));
}

setInterval(save, 100).unref();
process.on("exit", save);
