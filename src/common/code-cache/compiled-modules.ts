/**
 * Compiles CommonJS modules with the code that an earlier process saved. V8 compares only the
 * length of a source with that of the cached one, so each entry carries the digest of its source.
 */

import { existsSync } from "node:fs";
import { Script } from "node:vm";
import { type CacheEntry, type CacheFile, digestOf } from "./cache-file.ts";

/** It has a line of its own, so that stack traces keep their columns. */
const HEAD = "(function (exports, require, module, __filename, __dirname) {\n";
/** The lines of a doc comment, where `import(...)` names a type. */
const COMMENT_LINE = /^\s*(\*|\/\*\*).*$/gm;

export type ModuleBody = (this: unknown, ...scope: unknown[]) => unknown;

export class CompiledModules {
  readonly #file: CacheFile;
  /** By the path of the module. */
  readonly #saved: Map<string, CacheEntry>;
  readonly #loaded = new Map<string, { readonly digest: string; readonly script: Script }>();
  #hasMissed = false;

  constructor(file: CacheFile) {
    this.#file = file;
    this.#saved = file.read();
  }

  /** Whether `save` has something to write. */
  get isFilling(): boolean {
    return this.#hasMissed && this.#file.isWritable();
  }

  /** Returns undefined for a module that only Node can compile. */
  compile({ source, file }: { source: string; file: string }): ModuleBody | undefined {
    const digest = digestOf(source);
    const saved = this.#saved.get(file);
    const cachedData = saved?.digest === digest ? saved.code : undefined;
    // A script that we compile has no loader for ES modules.
    if (cachedData === undefined && /\bimport\s*\(/.test(source.replace(COMMENT_LINE, ""))) {
      return undefined;
    }
    let script: Script;
    try {
      script = new Script(`${HEAD}${source}\n})`, { filename: file, lineOffset: -1, cachedData });
    } catch {
      // It is an ES module, begins with "#!", or has an error that Node will report.
      return undefined;
    }
    if (script.cachedDataRejected !== false) this.#hasMissed = true;
    this.#loaded.set(file, { digest, script });
    return script.runInThisContext() as ModuleBody;
  }

  /** Keeps the entries that only other processes use, so that they do not evict each other's. */
  save(): void {
    if (!this.isFilling) return;
    const entries = new Map([...this.#saved].filter(([file]) => existsSync(file)));
    for (const [file, { digest, script }] of this.#loaded) {
      entries.set(file, { digest, code: script.createCachedData() });
    }
    this.#file.write(entries);
  }
}
