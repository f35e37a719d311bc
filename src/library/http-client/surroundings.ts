/**
 * What the HTTP client must know about the process around it. A test may have faked the timers or
 * replaced parts of `node:http`, and an operator may have limited the address space.
 */

import { readFileSync } from "node:fs";
import { ClientRequest, OutgoingMessage } from "node:http";
import { isImmediateReal } from "../client/grpc/event-loop.ts";

type WithWebAssembly = { WebAssembly: { Memory: new (size: { initial: number }) => object } };

let affordsParser: boolean | undefined;

/**
 * undici needs WebAssembly for its parser, and waits for the global `setImmediate` before it uses a
 * connection again. A test can replace that function at any time.
 */
export function canRunUndici(): boolean {
  return isImmediateReal() && (affordsParser ??= !isAddressSpaceLimited() && hasWebAssembly());
}

/**
 * Node's own class. nock and msw replace the exported one with a subclass or a proxy, which does
 * not send the request on the connection that it is given.
 */
export function nativeClientRequest(): typeof ClientRequest {
  let prototype: object = ClientRequest.prototype;
  while (Object.getPrototypeOf(prototype) instanceof OutgoingMessage)
    prototype = Object.getPrototypeOf(prototype) as object;
  return prototype.constructor as typeof ClientRequest;
}

/**
 * V8 reserves up to 10 GiB of address space for each WebAssembly memory. Under any limit, ours
 * could take the room that the global `fetch` or the application needs later.
 */
function isAddressSpaceLimited(): boolean {
  try {
    return /^Max address space +\d/m.test(readFileSync("/proc/self/limits", "latin1"));
  } catch {
    return false;
  }
}

/** `node --jitless` has none, and a system without `/proc` may deny the memory. */
function hasWebAssembly(): boolean {
  try {
    const { WebAssembly: wasm } = globalThis as unknown as WithWebAssembly;
    return Boolean(new wasm.Memory({ initial: 1 }));
  } catch {
    return false;
  }
}
