/**
 * TLS modes, by which a running cluster turns TLS on or off (decision 0105). In the order none,
 * `accept`, `prefer`, `require`, a process can talk to every process that is at most one step away.
 */

export const TLS_MODES = ["accept", "prefer", "require"] as const;
export type TlsMode = (typeof TLS_MODES)[number];

interface ModeOptions {
  readonly cert?: string | undefined;
  readonly mode?: TlsMode | undefined;
}

/** What a caller is told when it dials without TLS, and the port requires it. */
export const TLS_REQUIRED: string =
  "this port requires TLS; give a CA file, and a certificate or a token, with a tls.mode other " +
  "than accept, or admit everybody to the port with tls.mode prefer (tls.mode accept if a peer " +
  "has no TLS)";

/** What a caller is told when it dials with TLS, and the port has none. */
export const TLS_ABSENT: string =
  "the port does not use TLS; first give its process a certificate and tls.mode accept, and " +
  "until then dial without TLS, or with a certificate and tls.mode accept";

/** The mode in force. The setting has no effect without a certificate. */
export function modeOf({ cert, mode = "require" }: ModeOptions): TlsMode {
  return cert === undefined ? "require" : mode;
}

export function acceptsPlain(options: ModeOptions): boolean {
  return modeOf(options) !== "require";
}

export function dialsPlain(options: ModeOptions): boolean {
  return modeOf(options) === "accept";
}
