// Small parts that all pages use, and the text forms of keys, numbers and commands.
// Tables and facts escape control characters in their strings; Preact escapes markup.
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { hexToBytes } from "../../common/base/bytes.ts";
import { printableLine } from "../../common/base/text/printable.ts";
import { keyToText } from "../../common/keys/text.ts";
import { type Polled, type Query, queryText } from "./api.tsx";
import type { Cluster, Keyspace, NodeHealth, Span } from "./records.tsx";

const COLOURS = 7;
const PATTERNS = 3;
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
  return `${(Number(ms) / 1_000).toFixed(1)} s`;
}

export function boundText(hex: string | undefined, open: string, isHashed = false): string {
  if (hex === undefined || hex === "") return open;
  return isHashed ? `0x${hex}` : keyToText(hexToBytes(hex) ?? new Uint8Array());
}

export function spanText(span: Span | undefined, isHashed = false): string {
  const start = boundText(span?.startKey?.hex, "-inf", isHashed);
  return `[${start}, ${boundText(span?.endKey?.hex, "+inf", isHashed)})`;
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

export function healthOf({ health }: Cluster, nodeId: string | undefined): NodeHealth | undefined {
  return health?.nodes.find((node) => node.nodeId === nodeId);
}

/** A tag with the node's state, if that state is a problem. */
export function troubleOf(cluster: Cluster, nodeId: string | undefined): VNode | undefined {
  const state = healthOf(cluster, nodeId)?.state ?? "";
  const level = STATE_LEVELS[state];
  return level === undefined ? undefined : <span class={`tag ${level}`}>{state}</span>;
}

/** Seven colours that colour-blind readers can tell apart, then the same with patterns. */
export function paintOf({ nodes }: Cluster, nodeId: string | undefined): string {
  if (nodeId === undefined) return "unowned";
  const index = nodes.findIndex((node) => node.nodeId === nodeId);
  if (index === -1) return "unlisted";
  return `colour${index % COLOURS} pattern${Math.floor(index / COLOURS) % PATTERNS}`;
}

export function NodeLink(props: { cluster: Cluster; nodeId: string | undefined }): VNode {
  const { cluster, nodeId } = props;
  return (
    <span class="node">
      <i class={`swatch ${paintOf(cluster, nodeId)}`} />
      {nodeId === undefined ? (
        "unowned"
      ) : (
        <a href={linkTo({ page: "node", id: nodeId })}>{printableLine(nodeId)}</a>
      )}
    </span>
  );
}

export function RangeLink({ rangeId }: { rangeId: string }): VNode {
  return <a href={linkTo({ page: "range", id: rangeId })}>{rangeId}</a>;
}

export function Failure({ of: { problem } }: { of: Polled<unknown> }): VNode | null {
  return problem === undefined ? null : <p class="failure">{printableLine(problem.message)}</p>;
}

export function Table(props: {
  head: readonly string[];
  rows: readonly (readonly ComponentChildren[])[];
  empty: string;
}): VNode {
  if (props.rows.length === 0) return <p class="quiet">{props.empty}</p>;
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
          {props.rows.map((row) => (
            <tr>
              {row.map((cell) => (
                <td>{printable(cell)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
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
  return typeof child === "string" ? printableLine(child) : child;
}

/** A command to copy. Build it with `commandLine` if it holds a name. */
export function Command({ line }: { line: string }): VNode {
  const [copied, setCopied] = useState("");
  const copy = async (code: Element | null): Promise<void> => {
    try {
      await navigator.clipboard.writeText(line);
      setCopied(line);
    } catch {
      // Browsers offer the clipboard only on localhost and over HTTPS.
      if (code !== null) getSelection()?.selectAllChildren(code);
    }
  };
  return (
    <div class="command">
      <code>{line}</code>
      <button onClick={(event) => void copy(event.currentTarget.previousElementSibling)}>
        {copied === line ? "Copied" : "Copy"}
      </button>
    </div>
  );
}
