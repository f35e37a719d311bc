// Preloaded into the SQLite example, so that a test can hold it at a step without a hook in its
// code. A step is the end of a listener, as in "incoming ends", or a call of node:fs/promises that
// is about to be made, as in "acquired rename FROM TO" or "request link FROM TO".
import { AsyncLocalStorage } from "node:async_hooks";
import { EventEmitter } from "node:events";
import fs from "node:fs/promises";
import { connect } from "cadastre";

const runningListener = new AsyncLocalStorage();
const say = (line) => process.stdout.write(`${line}\n`);
let wanted;
let resume;

process.on("message", ({ holdAt }) => {
  if (holdAt === undefined) return resume();
  wanted = new RegExp(holdAt);
  say(`will hold at ${holdAt}`);
});
process.once("disconnect", () => process.exit(1));
process.channel.unref();

async function reach(step) {
  if (wanted?.test(step) !== true) return;
  say(`is held at ${wanted.source}`);
  wanted = undefined;
  await new Promise((resolve) => void (resume = resolve));
}

for (const name of ["copyFile", "link", "readdir", "readFile", "rename", "unlink", "writeFile"]) {
  const original = fs[name];
  fs[name] = async (...args) => {
    await reach([runningListener.getStore() ?? "request", name, ...args].join(" "));
    return original(...args);
  };
}

const on = Reflect.get(EventEmitter.prototype, "on");
EventEmitter.prototype.on = function (name, listener) {
  if (name !== "incoming" && name !== "acquired") return on.call(this, name, listener);
  // The example has no such listener. It marks the last moment before a range is released.
  if (name === "acquired" && process.env.HAS_RELEASING) {
    on.call(this, "releasing", () => reach("releasing ends"));
  }
  return on.call(this, name, async (range) => {
    const result = await runningListener.run(name, async () => listener(range));
    await reach(`${String(name)} ends`);
    return result;
  });
};

// A drain waits only briefly for this report of a new node, and no verb shows that it has arrived.
const handle = connect(process.env.CADASTRE_ENDPOINTS);
const prototype = Object.getPrototypeOf(handle);
await handle.close();
const { join } = prototype;
prototype.join = function (options) {
  const { ownership } = this.client;
  const { reportReadiness } = ownership;
  ownership.reportReadiness = async (report, limits) => {
    const answer = await reportReadiness(report, limits);
    if (answer.isLeader && report.incomingMax > 0) {
      say("has reported its incoming listener");
      ownership.reportReadiness = reportReadiness;
    }
    return answer;
  };
  return join.call(this, options);
};
