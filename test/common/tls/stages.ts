/** The stages of turning TLS on, and what happens when a process at one dials a port at another. */

import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";

export const STAGES = ["off", "accept", "prefer", "require"] as const;
export type Stage = (typeof STAGES)[number];

const [NO_TLS, NEEDS_TLS] = [
  /does not use TLS.*tls\.mode accept/,
  /requires TLS.*tls\.mode accept/,
];

/** For each dialler, the kind of connection or the error at a port of each stage. */
const OUTCOMES = {
  off: { off: "plain", accept: "plain", prefer: "plain", require: NEEDS_TLS },
  accept: { off: "plain", accept: "plain", prefer: "plain", require: NEEDS_TLS },
  prefer: { off: NO_TLS, accept: "tls", prefer: "tls", require: "tls" },
  require: { off: NO_TLS, accept: "tls", prefer: "tls", require: "tls" },
} as const;

export const PAIRS = STAGES.flatMap((from) =>
  STAGES.map((to) => [from, to, OUTCOMES[from][to]] as const),
);

export function atStage<Files extends TlsOptions>(stage: Stage, files: Files): Files | undefined {
  return stage === "off" ? undefined : { ...files, mode: stage };
}
