/**
 * Runs one measuring program on this build and on the last release, each in a process of its own
 * so that neither disturbs the other's compiled code. The program gets the build's folder, loads
 * the public libraries from there, and answers one named step at a time.
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { COMMITS, LAST_RELEASE, releasedBuild } from "../../kit/processes/builds.ts";
import type { Setting } from "../bench.ts";
import type { Steps } from "./build-program.ts";
import { SUBJECT } from "./subject.ts";

export const RELEASE: string = `${LAST_RELEASE} (${COMMITS[LAST_RELEASE]})`;

export interface Programs<S> {
  readonly ours: S;
  /** Undefined in the short form, and without the git history. */
  readonly released: S | undefined;
  readonly endTurn: Setting["endTurn"];
}

export async function startPrograms<S extends Steps<S>>(
  program: URL,
  setting: Setting,
): Promise<Programs<S>> {
  const build = setting.withRelease
    ? await releasedBuild(LAST_RELEASE).catch((error: Error) => {
        setting.say(`the release is SKIPPED: ${error.message}`);
      })
    : undefined;
  const start = (root: string): S => startProgram(program, root, setting) as S;
  return {
    ours: start(SUBJECT.root),
    released: build ? start(build.root) : undefined,
    endTurn: setting.endTurn,
  };
}

/** Ours, theirs, ours, theirs, after one round that is not recorded. */
export async function alternate<S, T>(
  { ours, released, endTurn }: Programs<S>,
  rounds: number,
  run: (program: S) => Promise<T>,
): Promise<Record<"ours" | "peer", T[]>> {
  const results = { ours: [] as T[], peer: [] as T[] };
  for (let round = 0; round <= rounds; round++) {
    results.ours.push(await run(ours));
    if (released !== undefined) results.peer.push(await run(released));
    await endTurn();
  }
  return { ours: results.ours.slice(1), peer: results.peer.slice(1) };
}

function startProgram(program: URL, root: string, { cleanups, profiles }: Setting): unknown {
  const dist = pathToFileURL(path.join(root, "dist/")).href;
  const NODE_OPTIONS = [process.env["NODE_OPTIONS"] ?? "", ...profiles.nodeOptions].join(" ");
  const env = { ...process.env, NODE_OPTIONS };
  const child = fork(fileURLToPath(program), [dist], { env, serialization: "advanced" });
  const exited = once(child, "exit");
  // The program must have ended before its folder is deleted.
  cleanups.add(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  const ended = exited.then(() => {
    throw new Error(`the measuring program has ended on ${root}`);
  });
  const answer = async (): Promise<unknown> =>
    (await Promise.race([once(child, "message"), ended]))[0];
  const ready = answer();
  ready.catch(() => {});
  const step =
    (name: string | symbol) =>
    async (...args: unknown[]): Promise<unknown> => {
      await ready;
      child.send({ name, args });
      return answer();
    };
  return new Proxy({}, { get: (_, name) => step(name) });
}
