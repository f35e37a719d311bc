/**
 * The limits of a sidecar's or gateway's port, and the defaults of its flags. The CLI reads them
 * for its help, so this file imports nothing.
 */

/** Of a caller's request: its URL, and the names and values of its headers. */
export const HEADER_BYTES_MAX: number = 32 * 1_024;
export const HEADER_COUNT_MAX = 256;
/** The first hop adds headers, and a key of 4,096 bytes takes up to 12 KiB in one of them. */
export const ROUTED_HEADER_BYTES_MAX: number = 2 * HEADER_BYTES_MAX;
export const ROUTED_HEADER_COUNT_MAX: number = HEADER_COUNT_MAX + 32;

export const CONNECTIONS_DEFAULT = 16_384;
export const HEADER_TIMEOUT_MS = 30_000;
/** Above the 60 s of common load balancers, so that they are the side that closes. */
export const KEEP_ALIVE_MS = 75_000;
export const DRAIN_MS = 10_000;
export const HEALTH_TIMEOUT_MS = 5_000;
export const HOOK_TIMEOUT_MS = 30_000;
/** With a probe, this fits the listen backlog of Python's standard servers, which is 5. */
export const HOOKS_AT_ONCE = 4;
/** The values of --memory. */
export const MEMORY_KINDS = ["lazy", "preloaded", "keep"] as const;
