/**
 * Defers the cancellation of gRPC calls to the end of the event loop's turn. Until then a call may
 * still be sent, and may deliver messages or its real outcome.
 */

import { InterceptingCall, type Interceptor, type Requester } from "@grpc/grpc-js";

const REQUESTER: Requester = { cancel: (cancel) => void setImmediate(cancel) };

/**
 * Listeners and promise reactions run inside Node's HTTP/2 callbacks, while nghttp2 is halfway
 * through a frame. A reset there makes Node send what is queued, which can abort or freeze it:
 *
 *   1. the server resets or refuses stream A, which has data waiting to be sent;
 *   2. Node forgets A and reports its failure, before nghttp2 has dropped that data;
 *   3. the caller reacts by cancelling stream B of the same connection;
 *   4. nghttp2 asks for A's data, gets none, and queues empty frames until the memory is gone.
 *
 * Also, if a call is cancelled as it is made, grpc-js reports it as unsent but sends it. A
 * change could then be applied after "not applied", and a watch would hold its slot for good.
 */
export const deferCancel: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), REQUESTER);
