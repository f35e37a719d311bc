/**
 * The descriptors of all that the public port serves or attaches to errors, found by file and by
 * symbol: what server reflection answers from. Answers share the bytes.
 */

import { defined } from "../../base/assert.ts";
import type { Bytes } from "../../base/bytes.ts";
import { DESCRIPTOR_SET, SYMBOLS } from "../generated/descriptors.ts";
import { Reader } from "../protobuf/reader.ts";

/** The numbers of two fields of google.protobuf.FileDescriptorProto. */
const NAME = 1;
const DEPENDENCY = 3;

interface FileDescriptor {
  readonly name: string;
  readonly imports: readonly string[];
  readonly bytes: Bytes;
}

/** The full names that each file declares. */
type Symbols = Readonly<Record<string, Record<"messages" | "others", readonly string[]>>>;

export class DescriptorSet {
  readonly #files = new Map<string, FileDescriptor>();
  readonly #symbols = new Map<string, { readonly file: string; readonly isMessage: boolean }>();

  constructor() {
    const set = new Reader(Buffer.from(DESCRIPTOR_SET as string, "base64"));
    while (set.hasMore) {
      set.tag();
      const file = readFile(set.bytes());
      this.#files.set(file.name, file);
    }
    for (const [file, { messages, others }] of Object.entries(SYMBOLS as Symbols)) {
      for (const name of messages) this.#symbols.set(name, { file, isMessage: true });
      for (const name of others) this.#symbols.set(name, { file, isMessage: false });
    }
  }

  get fileNames(): readonly string[] {
    return [...this.#files.keys()];
  }

  /** The file's name; undefined: no file of the set declares that. */
  fileOfSymbol(fullName: string): string | undefined {
    return this.#symbols.get(fullName)?.file;
  }

  isMessage(fullName: string): boolean {
    return this.#symbols.get(fullName)?.isMessage === true;
  }

  /** The file's descriptor, then those of all its imports, each once; undefined: no such file. */
  withImports(name: string): readonly Bytes[] | undefined {
    if (!this.#files.has(name)) return undefined;
    const names = new Set([name]);
    // A set is iterated in the order of insertion, what is added meanwhile included.
    for (const one of names) for (const imported of this.#file(one).imports) names.add(imported);
    return [...names].map((one) => this.#file(one).bytes);
  }

  #file(name: string): FileDescriptor {
    return defined(this.#files.get(name), `${name} is in the set, as all imports are`);
  }
}

function readFile(bytes: Bytes): FileDescriptor {
  const reader = new Reader(bytes);
  const imports: string[] = [];
  let name = "";
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag >>> 3 === NAME) name = reader.string();
    else if (tag >>> 3 === DEPENDENCY) imports.push(reader.string());
    else reader.skip(tag);
  }
  return { name, imports, bytes };
}
