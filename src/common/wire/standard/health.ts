/**
 * gRPC's health checking protocol (grpc.health.v1) as rows like those of our own methods. Only
 * servers use it: a client of ours learns from a refusal that a server cannot serve.
 */

import type { ServerStream, Unary } from "../api-services.ts";
import { type Codec, mapped } from "../protobuf/codec.ts";
import { inferred, mapOf, message } from "../protobuf/messages.ts";
import { enumOf, text } from "../protobuf/scalars.ts";
import { type MethodRow, methodRow } from "../rpc.ts";

/** A stream holds the name that it was asked for; the longest that exists has 32. */
const SERVICE_CHARS_MAX = 256;

export interface HealthRequest {
  /** Full name of a service; empty: the server as a whole. */
  readonly service: string;
}

/** `serviceUnknown` is said by a watch only. */
export type ServingStatus = "serving" | "notServing" | "serviceUnknown";

export interface HealthApi {
  readonly check: Unary<HealthRequest, ServingStatus>;
  readonly list: Unary<Readonly<Record<string, never>>, ReadonlyMap<string, ServingStatus>>;
  /** Ends without a refusal when the server stops. */
  readonly watch: ServerStream<HealthRequest, ServingStatus>;
}

const checkRequest: Codec<HealthRequest> = message({ service: text({ max: SERVICE_CHARS_MAX }) });

const checkAnswer: Codec<ServingStatus> = mapped(
  inferred({
    status: enumOf({
      serving: "SERVING",
      notServing: "NOT_SERVING",
      serviceUnknown: "SERVICE_UNKNOWN",
    }),
  }),
  ({ status }) => status,
  (status) => ({ status }),
);

const listAnswer: Codec<ReadonlyMap<string, ServingStatus>> = mapped(
  inferred({ statuses: mapOf(checkAnswer) }),
  ({ statuses }) => new Map(Object.entries(statuses)),
  (statuses) => ({ statuses: Object.fromEntries(statuses) }),
);

function row<Request, Answer>(
  method: string,
  request: Codec<Request>,
  answer: Codec<Answer>,
): MethodRow<Request, Answer> {
  return methodRow("grpc.health.v1.Health", method, { role: "anyone", request, answer });
}

export const HEALTH: {
  readonly check: MethodRow<HealthRequest, ServingStatus>;
  readonly list: MethodRow<Readonly<Record<string, never>>, ReadonlyMap<string, ServingStatus>>;
  readonly watch: MethodRow<HealthRequest, ServingStatus>;
} = {
  check: row("Check", checkRequest, checkAnswer),
  list: row("List", message({}), listAnswer),
  watch: row("Watch", checkRequest, checkAnswer),
};
