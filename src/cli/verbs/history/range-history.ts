// `cadastre range history`: the changes of owner, splits and merges of a range or a key, oldest
// first.
import type { Command } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type {
  GetHistoryAnswer,
  GetHistoryRequest,
  HistoryEvent,
} from "../../../common/wire/api.ts";
import { HISTORY_PAGE_MAX } from "../../../common/wire/limits.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { parseKey, parseName, parsePageSize } from "../directory/options.ts";
import { type KeyOptions, placeKey, tokenOption } from "../directory/positions.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { addExamples } from "../../messages/help.ts";
import { headerJson } from "../../render/json.ts";
import { Table } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { EVENT_COLUMNS, eventJson, eventRow } from "./events.ts";

interface HistoryOptions extends KeyOptions {
  readonly limit: number;
  readonly all?: boolean;
}

export function registerHistory(range: Command, context: CliContext, world: VerbWorld): void {
  const history = range
    .command("history")
    .description("Show who owned a range or a key, when, and why, through splits and merges.")
    .argument("<range|key>", "a range id or a key (write a key that looks like an id as hex:...)")
    .option("--keyspace <name>", "keyspace (required for a key if there are several)", parseName)
    .addOption(tokenOption())
    .option("--limit <n>", "how many of the latest events to show", parsePageSize, HISTORY_PAGE_MAX)
    .option("--all", "show every retained event")
    .action((text: string, options: HistoryOptions) =>
      withConnection(world, context, async ({ client }, call) => {
        const subject = await subjectOf(client, text, options, call);
        const answer = await readPages(
          client,
          subject,
          options.all === true ? Infinity : options.limit,
          call,
        );
        const { header, keyspace, events, compactedRevision } = answer;
        const { kind } = await findKeyspace(client, keyspace, call);
        const hasMore = answer.nextPageToken !== "";
        context.print({
          json: () => ({
            keyspace,
            events: events.map((event) => eventJson(event, kind)),
            hasMore,
            compactedRevision: compactedRevision?.toString() ?? null,
            header: headerJson(header),
          }),
          text: () =>
            new Table(EVENT_COLUMNS, { color: context.options.color })
              .lines(events.map(eventRow))
              .join("\n"),
        });
        if (hasMore) context.note("There are earlier events: add --all or a larger --limit.");
        if (compactedRevision !== undefined) {
          context.note(`Changes up to revision ${compactedRevision} are outside the retention.`);
        }
      }),
    );
  addExamples(history, [
    { run: "npx cadastre range history user:42 --keyspace demo", does: "who has owned this key" },
    { run: "npx cadastre range history 1.12.0", does: "a range and those that it came from" },
  ]);
}

async function subjectOf(
  client: Client,
  text: string,
  options: KeyOptions,
  call: CallOptions,
): Promise<Partial<GetHistoryRequest>> {
  if (/^\d+\.\d+\.\d+$/.test(text)) return { keyspace: options.keyspace, rangeId: text };
  const keyspace = await findKeyspace(client, options.keyspace, call);
  const given = await resolveTidbForm(parseKey(text), keyspace, client, call);
  return { keyspace: keyspace.name, key: placeKey(given, keyspace, options, "RANGE|KEY").position };
}

/** The last page that was read, with the events of all. */
async function readPages(
  client: Client,
  subject: Partial<GetHistoryRequest>,
  limit: number,
  call: CallOptions,
): Promise<GetHistoryAnswer> {
  const events: HistoryEvent[] = [];
  for (let pageToken = ""; ;) {
    const pageSize = Math.min(limit - events.length, HISTORY_PAGE_MAX);
    const page = await client.directory.getHistory(
      { ...subject, isPosition: true, pageSize, pageToken },
      call,
    );
    events.unshift(...page.events);
    pageToken = page.nextPageToken;
    if (pageToken === "" || events.length >= limit) return { ...page, events };
  }
}
