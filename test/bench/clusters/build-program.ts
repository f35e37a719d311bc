/** The side of builds.ts that runs in the measuring program. */

import { readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { modulePath } from "../../kit/processes/module-path.ts";

/** Named steps, whose arguments and answers are plain data. */
export type Steps<S> = Record<keyof S, (...args: never[]) => Promise<unknown>>;

/** Loads a module, such as "client/index.js", of the build that is being measured. */
export function fromBuild<Module>(file: string): Promise<Module> {
  const dist = fileURLToPath(process.argv[2] ?? "");
  return import(pathToFileURL(modulePath(dist, file)).href) as Promise<Module>;
}

/** The option `keyspaces` for all of them. Releases up to 0.6.0 lack the word, and need none. */
export function allKeyspaces(): "all" | undefined {
  const manifest = readFileSync(`${fileURLToPath(process.argv[2] ?? "")}/../package.json`, "utf8");
  return /"version": "0\.[0-6]\./.test(manifest) ? undefined : "all";
}

/** A step that fails ends the process, which fails the scenario. */
export function serveSteps<S extends Steps<S>>(steps: S): void {
  process.on("message", ({ name, args }: { name: keyof S; args: never[] }) => {
    void steps[name](...args).then((answer) => process.send?.(answer ?? null));
  });
  process.once("disconnect", () => process.exit());
  process.send?.("ready");
}
