// Small parts that all pages use, and the text forms of numbers and commands.
// Tables and facts escape control characters in their strings; Preact escapes markup.
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { printableLine } from "../../common/base/text/printable.ts";
import { type Polled, queryText } from "./api.tsx";
import { boundTexts, shortened } from "./model/bounds.tsx";
import { COLOURS } from "./model/paints.tsx";
import type { Cluster, Keyspace, NodeHealth, Query, Span } from "./records.tsx";
import { currentQuery, setParameter } from "./remembered.tsx";

const LONG_WORD = /\S{25}/;
const STATE_LEVELS: Readonly<Record<string, string>> = {
  unreachable: "critical",
  silent: "warning",
  unready: "warning",
  down: "notice",
};

export function linkTo(query: Query): string {
  return `#${queryText(query)}`;
}

export function count(number: string | number, noun: string): string {
  return `${Number(number).toLocaleString("en")} ${noun}${Number(number) === 1 ? "" : "s"}`;
}

export function seconds(ms: string | number): string {
  return `${(Number(ms) / 1_000).toFixed(1)}\u00a0s`;
}

export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString().slice(0, 19).replace("T", " ");
}

export function isHashed({ keyspaces }: Cluster, name: string): boolean {
  return keyspaces.some((keyspace) => keyspace.name === name && keyspace.kind === "HASH");
}

export function spansOf({ group, spans }: Keyspace): Keyspace["spans"] {
  return spans.length > 0 ? spans : [{ group }];
}

/** The shards that hold a keyspace. */
export function shardsOf({ keyspaces, unavailableGroups }: Cluster): string[] {
  const groups = new Set(keyspaces.flatMap(spansOf).map(({ group }) => group));
  return [...groups].filter((group) => !unavailableGroups.includes(group)).map(String);
}

export function healthOf({ healths }: Cluster, nodeId: string | undefined): NodeHealth | undefined {
  return nodeId === undefined ? undefined : healths.get(nodeId);
}

/** A tag with the node's state, if that state is a problem. */
export function troubleOf(cluster: Cluster, nodeId: string | undefined): VNode | undefined {
  const state = healthOf(cluster, nodeId)?.state ?? "";
  const level = STATE_LEVELS[state];
  return level === undefined ? undefined : <span class={`tag ${level}`}>{state}</span>;
}

/** Seven colours that colour-blind readers can tell apart, then the same with patterns. */
export function paintOf({ paints }: Cluster, nodeId: string | undefined): string {
  if (nodeId === undefined) return "unowned";
  const paint = paints.get(nodeId);
  if (paint === undefined) return "unlisted";
  return `colour${paint % COLOURS} pattern${Math.floor(paint / COLOURS)}`;
}

export function NodeLink(props: { cluster: Cluster; nodeId: string | undefined }): VNode {
  const { cluster, nodeId } = props;
  return (
    <span class="node">
      <i class={`swatch ${paintOf(cluster, nodeId)}`} />
      {nodeId === undefined ? (
        "unowned"
      ) : (
        <a class={wrapOf(nodeId)} href={linkTo({ page: "node", id: nodeId })}>
          {printableLine(nodeId)}
        </a>
      )}
    </span>
  );
}

export function RangeLink({ rangeId }: { rangeId: string }): VNode {
  return <a href={linkTo({ page: "range", id: rangeId })}>{rangeId}</a>;
}

export function KeyspaceLink({ name, text = name }: { name: string; text?: string }): VNode {
  return (
    <a class={wrapOf(text)} href={linkTo({ page: "map", keyspace: name })}>
      {text}
    </a>
  );
}

export function Failure({ of: { problem } }: { of: Polled<unknown> }): VNode | null {
  return problem === undefined ? null : <p class="failure">{printableLine(problem.message)}</p>;
}

/** Marks its card as old if any of the card's answers is, and gives the time of the oldest. */
export function Old({ asOf }: { asOf: readonly (number | undefined)[] }): VNode | null {
  const times = asOf.filter((wallMs) => wallMs !== undefined);
  if (times.length === 0) return null;
  return <span class="tag old">old: as of {timeText(Math.min(...times))} UTC</span>;
}

/** Says that a link names something which does not exist. */
export function Missing(props: {
  what: string;
  name: string;
  children?: ComponentChildren;
}): VNode {
  const { children, name, what } = props;
  return (
    <section role="status">
      <h2>
        {name === ""
          ? `This link names no ${what}.`
          : `There is no ${what} ${printableLine(name)}.`}
      </h2>
      {children}
      <a href={linkTo({ page: "map" })}>Open the map</a>
    </section>
  );
}

/** For a name that the console's lists lack. They may be old, or cut short. */
export function Unlisted(props: {
  cluster: Cluster;
  what: "keyspace" | "node";
  name: string;
}): VNode {
  const { cluster, name, what } = props;
  const isCut = cluster.isCut[what];
  return (
    <Missing what={what} name={isCut ? `${name} among the first 1,000` : name}>
      <Old asOf={[cluster.asOfMs]} />
      <p class="quiet">
        {isCut
          ? "The console lists no others."
          : "It may have been removed, or your credential may not cover it."}
      </p>
    </Missing>
  );
}

export function Table(props: {
  head: readonly string[];
  rows: readonly (readonly ComponentChildren[])[];
  empty: string;
  /** A longer table shows only `at` rows, until a button unfolds it. `name` is for the URL. */
  fold?: { readonly at: number; readonly name: string };
}): VNode {
  const { fold, rows } = props;
  const foldAt = fold?.at ?? Infinity;
  const parameter = `all.${fold?.name}`;
  const showsAll = currentQuery()[parameter] !== undefined;
  if (rows.length === 0) return <p class="quiet">{props.empty}</p>;
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {props.head.map((title) => (
              <th scope="col">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, showsAll ? undefined : foldAt).map((row) => (
            <tr>
              {row.map((cell) => (
                <td>{printable(cell)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > foldAt && (
        <button
          aria-expanded={showsAll}
          onClick={() => setParameter(parameter, showsAll ? "" : "true")}
        >
          {showsAll ? `Show the first ${foldAt}` : `Show all ${rows.length.toLocaleString("en")}`}
        </button>
      )}
    </div>
  );
}

export function Facts({ of }: { of: Readonly<Record<string, ComponentChildren>> }): VNode {
  return (
    <dl>
      {Object.entries(of).map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{printable(value)}</dd>
        </div>
      ))}
    </dl>
  );
}

function printable(child: ComponentChildren): ComponentChildren {
  return typeof child === "string" ? (
    <span class={wrapOf(child)}>{printableLine(child)}</span>
  ) : (
    child
  );
}

/** The class that lets a long word wrap within a table, where short ones must stay whole. */
export function wrapOf(text: string): string | undefined {
  return LONG_WORD.test(text) ? "long" : undefined;
}

/** Users' text of any length. If it is shortened, a button copies the whole. */
export function Long({ text }: { text: string }): VNode {
  const [selected, setSelected] = useState("");
  const whole = printableLine(text);
  const short = shortened(whole);
  return (
    <span class={wrapOf(short)}>
      <span>{selected === whole ? whole : short}</span>
      {short !== whole && <Copy text={whole} label={short} onSelect={() => setSelected(whole)} />}
    </span>
  );
}

export function Bounds({ hashed, span }: { span: Span | undefined; hashed: boolean }): VNode {
  const [start = "", end = ""] = boundTexts(span, hashed);
  return (
    <code>
      [<Long text={start} />, <Long text={end} />)
    </code>
  );
}

/** A command to copy. Build it with `commandLine` if it holds a name. */
export function Command({ line }: { line: string }): VNode {
  return (
    <div class="command">
      <code>{line}</code>
      <Copy text={line} label={line} />
    </div>
  );
}

/** Without a clipboard, it selects the element before it, which must then show the whole text. */
function Copy(props: { text: string; label: string; onSelect?: () => void }): VNode {
  const { label, onSelect, text } = props;
  const [copied, setCopied] = useState("");
  const copy = async (shown: Element | null): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(text);
    } catch {
      // Browsers offer the clipboard only on localhost and over HTTPS.
      onSelect?.();
      if (shown !== null) getSelection()?.selectAllChildren(shown);
    }
  };
  const word = copied === text ? "Copied" : "Copy";
  return (
    <button
      aria-label={`${word} ${label}`}
      onClick={(event) => void copy(event.currentTarget.previousElementSibling)}
    >
      {word}
    </button>
  );
}
