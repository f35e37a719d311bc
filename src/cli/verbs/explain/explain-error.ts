// `cadastre explain error`: one reason of the contract in plain words, all of them as a table, and
// for an unknown code those that are nearest to it. What a reason means stands in wire/ alone.
import { nearMiss } from "../../../common/base/text/near-miss.ts";
import {
  EXIT,
  isReason,
  REASON_NAMES,
  type Reason,
  type ReasonRow,
  reasonRow,
} from "../../../common/wire/errors.ts";
import type { ReasonText } from "../../../common/wire/errors/texts.ts";
import type { Answer, JsonValue } from "../../context.ts";
import { CliError, isOwnReason } from "../../messages/failure.ts";
import { type Column, tableLines } from "../../render/table.ts";

export type ReasonTexts = ReadonlyMap<Reason, ReasonText>;

const NEAREST_SHOWN_MAX = 5;
const LIST = "`cadastre explain error` lists them all";

const COLUMNS: readonly Column[] = [
  { title: "CODE" },
  { title: "GRPC" },
  { title: "HTTP", align: "right" },
  { title: "EXIT", align: "right" },
  { title: "RETRY" },
];

export function errorAnswer(code: string, texts: ReasonTexts): Answer {
  const name = code.toUpperCase().replaceAll(/[^A-Z]+/g, "_");
  if (!isReason(name)) throw noSuchCode(code, name, texts);
  return {
    json: () => reasonJson(name, texts),
    text: () => {
      const { grpc, http, exit } = reasonRow(name);
      const text = texts.get(name);
      return [
        name,
        text?.says,
        `Client: ${text?.client}`,
        `Retry: ${retryText(reasonRow(name))}.`,
        `Status: gRPC ${text?.status} (${grpc}), HTTP ${http}, exit code ${exit} of this program.`,
      ].join("\n");
    },
  };
}

export function allErrorsAnswer(texts: ReasonTexts, options: { readonly color: boolean }): Answer {
  return {
    json: () => ({ errors: REASON_NAMES.map((name) => reasonJson(name, texts)) }),
    text: () => {
      const rows = REASON_NAMES.map((name) => {
        const row = reasonRow(name);
        const status = texts.get(name)?.status ?? "";
        return [name, status, String(row.http), String(row.exit), retryText(row)];
      });
      return tableLines(COLUMNS, rows, options).join("\n");
    },
  };
}

function reasonJson(name: Reason, texts: ReasonTexts): JsonValue {
  const { grpc, http, exit, outcome, retry } = reasonRow(name);
  const { says, client, status } = texts.get(name) ?? {};
  const grpcStatus = { name: status, code: grpc };
  return { code: name, says, client, outcome, retry, grpcStatus, httpStatus: http, exitCode: exit };
}

/** Whether the same request may be sent again. */
function retryText({ outcome, retry }: ReasonRow): string {
  if (outcome === "unknown") {
    return retry === "sameRequest"
      ? "safe with the same request id only, it may have been applied"
      : "not safe, it may have been applied";
  }
  return SAFE_RETRIES[retry];
}

/** Of what was refused before anything was applied. */
const SAFE_RETRIES: Readonly<Record<ReasonRow["retry"], string>> = {
  never: "harmless, but it fails again until the cause is fixed",
  afterBackoff: "safe after a delay",
  otherServer: "safe, after a delay or at another server",
  sameRequest: "safe with the same request id",
  refresh: "safe after reading the current state",
};

function noSuchCode(code: string, name: string, texts: ReasonTexts): CliError {
  if (isOwnReason(name)) {
    return new CliError({
      message: `${name} comes from this command line program, not from the cluster`,
      remedy: "the message printed with it says what to do",
      exit: EXIT.notFound,
    });
  }
  const nearest = nearestReasons(name, texts);
  const shown = nearest.slice(0, NEAREST_SHOWN_MAX).join(", ");
  return new CliError({
    message: `there is no error "${code}"`,
    remedy: nearest.length === 0 ? LIST : `the nearest are ${shown}; ${LIST}`,
    exit: EXIT.notFound,
  });
}

/** A misspelt one first, then those that share a word or that travel under this gRPC status. */
function nearestReasons(name: string, texts: ReasonTexts): readonly Reason[] {
  const words = name.split("_");
  const related = REASON_NAMES.filter(
    (one) => texts.get(one)?.status === name || one.split("_").some((word) => words.includes(word)),
  );
  const misspelt = nearMiss(name, REASON_NAMES);
  const first = REASON_NAMES.filter((one) => one === misspelt);
  return [...new Set([...first, ...related])];
}
