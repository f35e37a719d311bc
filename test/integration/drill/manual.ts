// The files and commands that the drill takes from the operator's guides. If a guide stops saying
// what the drill does, the drill fails.
import { parse } from "yaml";
import { codeBlocks } from "../../docs/markdown.ts";
import { readPage } from "../../docs/pages.ts";

const PAGES = ["deploy", "secure", "back-up-and-upgrade"].map((name) =>
  readPage(`operate/${name}.md`),
);
const BLOCKS = PAGES.flatMap(codeBlocks);

/** The first YAML block that has this text. */
export function manualYaml<Shape>(text: string): Shape {
  const block = BLOCKS.find(({ body, info }) => info === "yaml" && body.includes(text));
  if (block === undefined) throw new Error(`the guides have no YAML with "${text}"`);
  return parse(block.body) as Shape;
}

/**
 * The arguments of the first `cadastre` command that starts with these words, in a shell block or
 * else in prose. `own` replaces arguments of the example, each of which must be there.
 */
export function manualCommand(
  start: string,
  own: Readonly<Record<string, number | string>> = {},
): string {
  const lines = [
    ...BLOCKS.filter(({ info }) => info === "sh").flatMap(({ body }) => body.split("\n")),
    ...PAGES.flatMap((page) => page.match(/(?<=`)cadastre [^`\n]+/g) ?? []),
  ];
  const commands = lines.map((line) => /^ *(?:npx )?cadastre ([^#]+)/.exec(line)?.[1]?.trim());
  const words = commands.find((command) => command?.startsWith(start))?.split(/ +/);
  if (words === undefined) throw new Error(`the guides have no command "cadastre ${start}"`);
  const missing = Object.keys(own).find((word) => !words.includes(word));
  if (missing !== undefined) throw new Error(`"${words.join(" ")}" has no "${missing}"`);
  return words.map((word, at) => (at === 0 ? word : (own[word] ?? word))).join(" ");
}

/** The variable with the value that the guides give it. */
export function manualVariable(name: string): Record<string, string> {
  const value = new RegExp(`\`${name}=([^\`]+)\``).exec(PAGES.join("\n"))?.[1];
  if (value === undefined) throw new Error(`the guides do not set ${name}`);
  return { [name]: value };
}
