/**
 * The public entry point `cadastre/fence`: take a storage node's seat, own ranges, and prove it at
 * every request.
 */

export type { Epoch } from "../base/brands.ts";
export { GUARD_MS } from "../base/lease-timing.ts";
export type { Span } from "../base/span.ts";
export { type HttpRefusal, refusalToHttp } from "../client/http-signals.ts";
export { deadlineOf, type HoldKind } from "./hold.ts";
export type { DrainLeft } from "./group-seat.ts";
export { EpochMap, type EpochMapChange, spanKey } from "./epoch-map.ts";
export { epochToText, textToEpoch } from "./epoch-text.ts";
export type { EpochMemory, RememberedEpoch } from "./epochs.ts";
export type { Admission, FenceToken, JointAdmission } from "./admission.ts";
export type { GuardRequest } from "./guard.ts";
export type { EndCause } from "./lease-steps.ts";
export { type EpochFile, type EpochFileOptions, openEpochFile } from "./file/epoch-file.ts";
export { freshNonce } from "./level/fresh-nonce.ts";
export { watchLoopPauses } from "./level/loop-pauses.ts";
export { type NodeData, openNodeData } from "./level/node-data.ts";
export { type ClockSources, OwnerClock } from "./level/owner-clock.ts";
export { NodeDataError } from "./node-data-error.ts";
export type { ProcessStart } from "./process-start.ts";
export type { OpenSender } from "./renewal-sender.ts";
export { type Seat, takeSeat } from "./seat.ts";
export type { SeatOptions } from "./seat-options.ts";
export type { SeatHold } from "./seat-hold.ts";
export type { BoundsDecision, DecideBounds, WishedBounds } from "./wishes.ts";
export type { EventRange, SeatEvent } from "./seat-events.ts";
