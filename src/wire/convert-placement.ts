/**
 * Conversions of the calls about placement and the life cycle of storage nodes
 * (proto/cadastre/v1/ownership.proto).
 */

import type * as api from "./api.ts";
import { bool, flag, message, name, text, uint64, unless } from "./codec.ts";
import { header, nameOrNone, requestId } from "./convert-common.ts";
import { LINE_CHARS_MAX } from "./limits.ts";
import type { In, MessageCodec, Out } from "./shapes.ts";

export const drainNodeRequest: MessageCodec<api.DrainNodeRequest, "DrainNodeRequest"> = message<
  api.DrainNodeRequest,
  In<"DrainNodeRequest">,
  Out<"DrainNodeRequest">
>({
  requestId,
  nodeId: name,
  incarnation: unless("0", uint64()),
  undrain: flag,
});

export const removeNodeRequest: MessageCodec<api.RemoveNodeRequest, "RemoveNodeRequest"> = message<
  api.RemoveNodeRequest,
  In<"RemoveNodeRequest">,
  Out<"RemoveNodeRequest">
>({
  nodeId: name,
  incarnation: unless("0", uint64()),
  acceptDataLoss: flag,
});

/** Of DrainNode and RemoveNode. */
export const nodeChangeAnswer: MessageCodec<{ readonly header: api.Header }, "DrainNodeResponse"> =
  message({ header });

export const describeNodeRequest: MessageCodec<api.DescribeNodeRequest, "DescribeNodeRequest"> =
  message({ nodeId: name });

export const describeNodeAnswer: MessageCodec<api.DescribeNodeAnswer, "DescribeNodeResponse"> =
  message({
    header,
    incarnation: uint64({ min: 1 }),
    draining: bool,
    rangesMovable: uint64(),
    rangesWithoutTarget: uint64(),
    rangesLocal: uint64(),
    rangesManual: uint64(),
  });

export const explainRangeRequest: MessageCodec<api.ExplainRangeRequest, "ExplainRangeRequest"> =
  message({ rangeId: name });

export const explainRangeAnswer: MessageCodec<api.ExplainRangeAnswer, "ExplainRangeResponse"> =
  message({
    header,
    reason: name,
    message: text({ max: LINE_CHARS_MAX }),
    holderNodeId: nameOrNone,
  });
