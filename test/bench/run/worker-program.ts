/** The process that runs scenarios for worker.ts. It gets the benchmark's own command line. */

import path from "node:path";
import { there } from "../../kit/there.ts";
import { Bench, type Finding, type Setting } from "../bench.ts";
import { Cleanups } from "../../kit/processes/cleanups.ts";
import { EtcdCluster, etcdVersion } from "../clusters/etcd-cluster.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { Profiles } from "../clusters/profiles.ts";
import { IS_TODAY, SUBJECT } from "../clusters/subject.ts";
import { parseOptions } from "../options.ts";
import { endOnSignals, progressLines } from "../../kit/processes/lifetime.ts";
import type { Answer, Order } from "./worker.ts";

const say = progressLines(IS_TODAY ? "bench" : `bench ${path.basename(SUBJECT.root)}`);
const cleanups = new Cleanups();
const isStopping = endOnSignals(cleanups, say);
const options = parseOptions(process.argv.slice(2));
const setting: Setting = {
  sizes: options.sizes,
  withPeer: IS_TODAY && options.withPeer && etcdVersion() !== undefined,
  withRelease: IS_TODAY && !options.isShort,
  isForPage: options.isForPage,
  profiles: new Profiles(IS_TODAY ? options.profileFolder : undefined, say),
  cleanups,
  say,
  endTurn,
};
let pair: Promise<Bench> | undefined;
let isEnding = false;
let resume: (() => void) | undefined;

process.channel?.ref();
process.on("message", (order: Order) => {
  if (order.kind === "end") {
    isEnding = true;
    void cleanups.run().then(() => process.exit());
    return;
  }
  if (resume !== undefined) return resume();
  run(order.name).then(
    (findings) => answer({ ok: true, value: findings }),
    (error: Error) => {
      // A scenario whose servers were ended has not failed by itself.
      if (isEnding || isStopping()) return;
      say(`${order.name}: ${error.stack}`);
      answer({ ok: false, error: error.message });
    },
  );
});

function answer(message: Answer | "paused"): void {
  process.send?.(message);
}

async function endTurn(): Promise<void> {
  if (options.releases.length === 0) return;
  await new Promise<void>((resolve) => {
    resume = resolve;
    answer("paused");
  });
  resume = undefined;
}

async function run(name: string): Promise<readonly Finding[]> {
  const scenario = there(options.scenarios.find((one) => one.name === name));
  if (!IS_TODAY && scenario.isOfSource === true) throw new Error("it cannot run on a release");
  if ("run" in scenario) await (pair ??= startPair());
  say(`${name}: starting`);
  return "run" in scenario ? scenario.run(await there(pair)) : scenario.runAlone(setting);
}

async function startPair(): Promise<Bench> {
  const [ours, peer] = await Promise.all([
    OurCluster.start(cleanups, setting.profiles.nodeOptions),
    setting.withPeer ? EtcdCluster.start(cleanups) : undefined,
  ]);
  return new Bench(setting, ours, peer);
}
