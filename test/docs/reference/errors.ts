// The table of error reasons, from errors.proto and the table of statuses.

import { REASONS } from "../../../src/common/wire/errors.ts";
import { readReasonTexts } from "../../../src/common/wire/errors/texts.ts";
import { code, table } from "./table.ts";

export function errorReference(): string {
  const rows = [...readReasonTexts()].map(([reason, { client, says, status }]) => {
    const { exit, http, outcome } = REASONS[reason];
    return [
      code(reason) + (outcome === "unknown" ? " †" : ""),
      says,
      client.charAt(0).toUpperCase() + client.slice(1),
      `${status}, ${http}, ${exit}`,
    ];
  });
  return table(["Reason", "Meaning", "What the client does", "gRPC, HTTP, exit code"], rows);
}
