/**
 * Cancels a stream. grpc-js ignores a cancellation in the turn that created the call and opens the
 * stream anyway, where it would hold one of the server's watch slots for good. So it is repeated.
 */
export function cancelStream(call: { cancel(): void }): void {
  call.cancel();
  setImmediate(() => call.cancel());
}
