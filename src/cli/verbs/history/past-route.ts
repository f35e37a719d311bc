// `cadastre route KEY --at` and `--at-revision`: who owned a key then, and the changes before and
// after that moment.
import type { KeyspaceRecord, LookupAtAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { headerJson } from "../../render/json.ts";
import { spanText } from "../../render/keys.ts";
import { incarnationText } from "../../render/owner.ts";
import { fieldLines } from "../../render/table.ts";
import { eventJson, eventLine, pastRangeJson } from "./events.ts";

export function printPastRoute(
  context: CliContext,
  { name, kind }: KeyspaceRecord,
  { header, range, since, until }: LookupAtAnswer,
): void {
  context.print({
    json: () => ({
      range: { keyspace: name, ...pastRangeJson(range, kind) },
      since: eventJson(since, kind),
      until: eventJson(until, kind),
      header: headerJson(header),
    }),
    text: () =>
      fieldLines([
        ["range", range.rangeId],
        ["keyspace", name],
        ["span", spanText(range.span, kind)],
        ["epoch", String(range.epoch)],
        ["owner", range.owner === undefined ? "UNOWNED" : incarnationText(range.owner)],
        ["since", since === undefined ? "before the retained history" : eventLine(since)],
        ["until", until === undefined ? "now" : eventLine(until)],
      ]).join("\n"),
  });
  if (range.owner === undefined) context.setExitCode(EXIT.conflict);
}
