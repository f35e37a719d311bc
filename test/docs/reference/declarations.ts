// Reads exported declarations and their TSDoc from the source. It needs no type checker, because
// `isolatedDeclarations` makes every export state its type.

import { readFileSync } from "node:fs";
import { type ESTree, parseSync } from "vite";

export interface Member {
  readonly name: string;
  readonly isMethod: boolean;
  readonly isOptional: boolean;
  /** The whole signature of a method, or the type of a property. */
  readonly text: string;
  readonly doc: string;
  /** The interfaces that the member is inherited through. The first one declares it. */
  readonly bases?: readonly Pick<Declaration, "file" | "head">[];
}

export interface Declaration {
  readonly name: string;
  readonly file: URL;
  readonly kind: "class" | "interface" | "function" | "type";
  /** The declaration without its body. */
  readonly head: string;
  readonly doc: string;
  /** The public members. An interface includes those that it inherits. */
  readonly members: readonly Member[];
}

type Span = Pick<ESTree.Node, "start" | "end">;

export class SourceModule {
  readonly #file: URL;
  readonly #text: string;
  readonly #parsed: ReturnType<typeof parseSync>;

  constructor(file: URL) {
    this.#file = file;
    this.#text = readFileSync(file, "utf8");
    this.#parsed = parseSync(file.pathname, this.#text);
  }

  /** The names that an entry point exports. A class that is only a type has no constructor. */
  exports(): { name: string; isType: boolean }[] {
    return this.#parsed.module.staticExports
      .flatMap(({ entries }) => entries)
      .map(({ exportName, isType }) => ({ name: exportName.name ?? "*", isType }));
  }

  /** Follows imports and re-exports to the declaration of a name. */
  find(name: string, withInherited = true): Declaration | undefined {
    for (const statement of this.#parsed.program.body) {
      const node = statement.type === "ExportNamedDeclaration" ? statement.declaration : statement;
      if (node && "id" in node && node.id && this.#of(node.id) === name) {
        const described = this.#describe(node, withInherited);
        return { name, file: this.#file, doc: this.#docOf(statement), ...described };
      }
      if (!("source" in statement) || !statement.source?.value.startsWith(".")) continue;
      const original = this.#originalName(statement, name);
      if (original === undefined) continue;
      const source = new SourceModule(new URL(statement.source.value, this.#file));
      const found = source.find(original, withInherited);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #originalName(statement: ESTree.Node, name: string): string | undefined {
    if (!("specifiers" in statement)) return name;
    return statement.specifiers
      .map((one) =>
        this.#of(one)
          .replace(/^type /, "")
          .split(" as "),
      )
      .find((names) => names.at(-1) === name)?.[0];
  }

  #describe(
    node: ESTree.Node,
    withInherited: boolean,
  ): Pick<Declaration, "kind" | "head" | "members"> {
    if (node.type === "TSTypeAliasDeclaration") {
      return { kind: "type", head: this.#of(node), members: [] };
    }
    if (node.type === "FunctionDeclaration") {
      return { kind: "function", head: this.#upTo(node, node.body), members: [] };
    }
    if (node.type !== "ClassDeclaration" && node.type !== "TSInterfaceDeclaration") {
      throw new Error(`the API reference cannot show a ${node.type} of ${this.#file.pathname}`);
    }
    const head = this.#upTo(node, node.body);
    const own = node.body.body.flatMap((member) => this.#member(member) ?? []);
    if (node.type !== "TSInterfaceDeclaration") return { kind: "class", head, members: own };
    const inherited = (withInherited ? node.extends : [])
      .flatMap((base) => this.#membersOf(this.#of(base)))
      .filter(({ name }) => !own.some((member) => member.name === name));
    return { kind: "interface", head, members: [...own, ...inherited] };
  }

  /** Takes the name of an interface, or a `Pick` or `Omit` of one or of standard options. */
  #membersOf(type: string): readonly Member[] {
    const [, filter, base = type, given = ""] = /^(Pick|Omit)<\s*(\w+),([^>]*)>$/.exec(type) ?? [];
    const keys = this.find(given.trim())?.head.split("=")[1] ?? given;
    const found = this.find(base);
    if (found === undefined && filter === "Pick") {
      return (keys.match(/\w+/g) ?? []).map((name) => {
        const [text, doc] = [`${base}["${name}"]`, `As in the standard \`${base}\`.`];
        return { name, text, doc, isMethod: false, isOptional: true };
      });
    }
    if (found?.kind !== "interface" || /\w/.test(keys.replaceAll(/"\w+"/g, ""))) {
      throw new Error(`the API reference cannot list the members of ${type}`);
    }
    return found.members
      .filter(({ name }) => keys.includes(`"${name}"`) === (filter === "Pick"))
      .map((member) => ({ ...member, bases: [...(member.bases ?? []), found] }));
  }

  #member(node: ESTree.ClassElement | ESTree.TSSignature): Member | undefined {
    if (!("key" in node) || /^(static|private|protected) /.test(this.#of(node))) return undefined;
    if (node.key.type === "PrivateIdentifier") return undefined;
    const isOptional = node.optional === true;
    const member = { name: this.#of(node.key), isOptional, doc: this.#docOf(node) };
    if (node.type === "TSMethodSignature") {
      return { ...member, isMethod: true, text: this.#upTo(node, null) };
    }
    if ("kind" in node && node.kind !== "get") {
      return { ...member, isMethod: true, text: this.#upTo(node, node.value.body) };
    }
    const annotation = "kind" in node ? node.value.returnType : node.typeAnnotation;
    const type = annotation?.typeAnnotation ?? ("value" in node ? node.value : null);
    return { ...member, isMethod: false, text: type ? this.#of(type) : "unknown" };
  }

  #docOf({ start }: Span): string {
    const comment = this.#parsed.comments.findLast(({ end }) => end <= start);
    if (!comment?.value.startsWith("*")) return "";
    if (!/^\n? *$/.test(this.#text.slice(comment.end, start))) return "";
    return comment.value.replaceAll(/^ *\* ?/gm, "").trim();
  }

  #upTo({ start, end }: Span, body: Span | null): string {
    const text = this.#of({ start, end: body?.start ?? end }).replaceAll(/^async |[;\s]+$/g, "");
    // How a function destructures its options is of no concern to its caller.
    return text.replaceAll(/\{[^{}:]*\}(?=: )/g, "options");
  }

  #of({ start, end }: Span): string {
    return this.#text.slice(start, end);
  }
}
