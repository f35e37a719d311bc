// Histories as text, such as "3 replicas; write; crash a; restore 0", and their seeded generator.
import { Prng } from "../../../../../src/common/base/prng.ts";
import { KEYS } from "../site.ts";

export const NODE_IDS = ["a", "b", "c", "d"] as const;

/** A step that does not apply, such as the start of a running node, does nothing. */
export type Verb =
  /** Tries to overwrite every key. */
  | "write"
  /** `wait SECONDS` */
  | "wait"
  /** These take a node. `stop` is a clean one. */
  | "crash"
  | "stop"
  | "start"
  /** `move KEY NODE`, until the node has taken over. The source still has its copy then. */
  | "move"
  /** `image NODE` saves its directory and its store, and `revert NODE` restarts it on those. */
  | "image"
  | "revert"
  /** These restart a node on an empty store, or on an empty store and directory. */
  | "wipe"
  | "replace"
  | "create"
  | "delete"
  | "purge"
  | "backup"
  /** `restore N` takes the backup with that number, from 0. */
  | "restore"
  | "rebuild"
  /** Accepts the losses that the verdict names, with the commands of its remedies. */
  | "accept";

export type Step = readonly [verb: Verb, ...args: string[]];

export interface History {
  readonly replicas: number;
  readonly steps: readonly Step[];
}

export function historyToText({ replicas, steps }: History): string {
  return [`${replicas} replicas`, ...steps.map((step) => step.join(" "))].join("; ");
}

export function textToHistory(text: string): History {
  const [first = [], ...steps] = text.split(";").map((step) => step.trim().split(/\s+/));
  return { replicas: Number(first[0]), steps: steps as unknown as Step[] };
}

const CHOICES = 14;

/** Odd seeds keep one copy of each range, and even ones three. */
export function generateHistory(seed: number): History {
  const prng = Prng.fromSeed(seed);
  const steps: Step[] = [];
  const [down, imaged] = [new Set<string>(), new Set<string>()];
  let backupCount = 0;
  const add = (...step: Step): void => void steps.push(step);
  const write = (): void => {
    if (prng.chance(0.7)) add("write");
    if (prng.chance(0.6)) add("wait", prng.pick(["3", "10", "40"]));
  };
  const saveImage = (id: string): void => {
    imaged.add(id);
    add("image", id);
  };
  const saveBackup = (): void => {
    backupCount++;
    add("backup");
  };
  const start = (verb: Verb, id: string): void => {
    down.delete(id);
    add(verb, id);
  };
  const toggle = (id: string): void => {
    if (down.has(id)) return start("start", id);
    down.add(id);
    add(prng.pick(["crash", "stop"] as const), id);
  };
  const revert = (id: string): void => (imaged.has(id) ? start("revert", id) : saveImage(id));
  const move = (id: string): void => {
    add("move", prng.pick(KEYS), id);
    if (prng.chance(0.3)) start(prng.pick(["wipe", "replace"] as const), id);
  };
  const remove = (): void => {
    add(prng.pick(["delete", "purge"] as const));
    if (prng.chance(0.7)) add("create");
  };
  const restore = (): void =>
    backupCount === 0 ? saveBackup() : add("restore", String(prng.nextInteger(0, backupCount - 1)));
  const choices: readonly ((id: string) => void)[] = [
    toggle,
    toggle,
    toggle,
    () => toggle(prng.pick(down.size > 0 ? [...down] : NODE_IDS)),
    move,
    move,
    saveImage,
    revert,
    () => revert(prng.pick(imaged.size > 0 ? [...imaged] : NODE_IDS)),
    (id) => start(prng.pick(["wipe", "replace"] as const), id),
    remove,
    () => add("create"),
    saveBackup,
    restore,
    restore,
    () => add("rebuild"),
    () => add("accept"),
    () => add("accept"),
  ];
  // Each seed leaves some kinds out, so that the others meet more often.
  const chosen = choices.filter((_, at) => at === 0 || prng.chance(0.7));
  for (let count = 0; count < CHOICES; count++) {
    prng.pick(chosen)(prng.pick(NODE_IDS));
    write();
  }
  return { replicas: seed % 2 === 1 ? 1 : 3, steps };
}
