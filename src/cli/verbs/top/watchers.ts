// Who watches, over all servers that answer: the furthest behind first. Each server knows its own
// watches only.
import { spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
import type { WatchStatus } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { durationToText } from "../../render/duration.ts";
import { spanJson, spanText } from "../../render/keys.ts";
import { type Column, countText, groupDigits, tableLines } from "../../render/table.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import type { Connection } from "../../verb-world.ts";

const COLUMNS: readonly Column[] = [
  { title: "SERVER" },
  { title: "CLIENT" },
  { title: "WATCHES" },
  { title: "OPEN", align: "right" },
  { title: "BEHIND", align: "right" },
  { title: "FRAMES", align: "right" },
];

export interface Watchers {
  readonly watches: readonly (WatchStatus & { readonly serverId: number })[];
  /** With those that are not shown. */
  readonly total: number;
}

export async function listWatchers(
  connection: Connection,
  options: { readonly limit: number; readonly timeoutMs: number; readonly nowMs: () => number },
): Promise<Watchers> {
  const answers = await askServers(connection, options);
  const alive = answers.filter(({ status }) => status !== undefined);
  if (alive.length === 0) throw nobodyAnswers(answers);
  const lists = await Promise.all(
    alive.map(async ({ address, status }) => {
      const channel = connection.channels(address);
      try {
        const listed = await channel.services.cluster.listWatches({}, options);
        return { serverId: status?.header.serverId ?? 0, listed };
      } finally {
        channel.close();
      }
    }),
  );
  let total = 0;
  const watches = lists.flatMap(({ listed, serverId }) => {
    if (!listed.ok) return [];
    total += listed.value.total;
    return listed.value.watches.map((watch) => ({ ...watch, serverId }));
  });
  watches.sort((a, b) => b.revisionsBehind - a.revisionsBehind || b.frames - a.frames);
  return { watches: watches.slice(0, options.limit), total };
}

export function watchersText({ total, watches }: Watchers, color: boolean): string {
  const rows = watches.map((watch) => [
    String(watch.serverId),
    watch.peer,
    filterText(watch),
    durationToText(watch.openMs),
    groupDigits(watch.revisionsBehind),
    groupDigits(watch.frames),
  ]);
  const head = `${countText(total, "watch", "watches")} open`;
  if (total === 0) return `${head}.`;
  const shown = watches.length < total ? `; the ${watches.length} furthest behind:` : ":";
  return [`${head}${shown}`, ...tableLines(COLUMNS, rows, { color })].join("\n");
}

export function watchersJson({ total, watches }: Watchers): JsonValue {
  return {
    total,
    watches: watches.map((watch) => ({
      serverId: watch.serverId,
      peer: watch.peer,
      keyspace: watch.keyspace ?? null,
      span: spanJson(watch.span, "range"),
      nodeId: watch.nodeId ?? null,
      everyRevision: watch.everyRevision,
      openMs: watch.openMs,
      revisionsBehind: watch.revisionsBehind,
      frames: watch.frames,
    })),
  };
}

/** "orders [a, m) of node n1"; "everything". */
function filterText({ keyspace, nodeId, span }: WatchStatus): string {
  const keys =
    keyspace === undefined
      ? undefined
      : `${keyspace}${spansEqual(span, WHOLE_SPAN) ? "" : ` ${spanText(span, "range")}`}`;
  const node = nodeId === undefined ? undefined : `node ${nodeId}`;
  return [keys, node].filter((part) => part !== undefined).join(" of ") || "everything";
}
