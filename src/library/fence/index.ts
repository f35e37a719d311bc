/**
 * The public entry point `cadastre/fence`: take a storage node's seat, own ranges, and prove it at
 * every request.
 */

export type { Epoch } from "../../common/base/brands.ts";
export { GUARD_MS } from "../../common/base/time/lease-timing.ts";
export type { Span } from "../../common/base/span.ts";
export { type HttpRefusal, refusalToHttp } from "../client/http-signals.ts";
export type { EndCause, HoldKind } from "./leases/hold.ts";
export type { DrainLeft } from "./group/giving-up.ts";
export type { RangeCopies } from "./group/hand-over.ts";
export { EpochMap, type EpochMapChange, spanKey } from "./epochs/epoch-map.ts";
export { epochToText, textToEpoch } from "./epochs/epoch-text.ts";
export type { EpochMemory, RememberedEpoch, ReportedEpoch } from "./epochs/epochs.ts";
export type { Admission, FenceToken, JointAdmission } from "./guard/admission.ts";
export { type Patience, RequestQueue, type RequestQueueOptions } from "./guard/request-queue.ts";
export type { GuardRequest } from "./guard/guard.ts";
export { type EpochFile, type EpochFileOptions, openEpochFile } from "./stores/epoch-file.ts";
export { freshNonce } from "./process/fresh-nonce.ts";
export { type NodeData, openNodeData } from "./stores/node-data.ts";
export { type ClockSources, OwnerClock } from "./process/owner-clock.ts";
export { NodeDataError } from "./epochs/node-data-error.ts";
export type { ProcessStart } from "./process/process-start.ts";
export type { OpenSender } from "./renewal/renewal-sender.ts";
export { type Seat, takeSeat } from "./seat.ts";
export type { SeatOptions } from "./seat-options.ts";
export type { SeatHold } from "./seat-hold.ts";
export type { BoundsDecision, DecideBounds, WishedBounds } from "./group/wishes.ts";
export type { EventRange, SeatEvent } from "./seat-events.ts";
