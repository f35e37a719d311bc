/**
 * Lets a channel give up a TCP dial. grpc-js shows a socket only once it has connected, so a dial
 * whose packets are dropped would outlive its channel, and keep the process alive for two minutes.
 *
 * grpc-js passes a resolver's addresses to `net.connect` as they are. This resolver therefore adds
 * the channel's signal to those of the standard one.
 */

import { type ChannelOptions, experimental } from "@grpc/grpc-js";

const SCHEME = "cadastre";
const SIGNAL = "cadastre.dial_signal";
/** Any other target names a resolver of its own, or is not a possible address. */
const HOST_AND_PORT = /^(?!unix:)(?:\[[^\]]+\]|[^:/]+):\d+$/;

class SignallingResolver implements experimental.Resolver {
  readonly #inner: experimental.Resolver;

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const signal = options[SIGNAL] as AbortSignal;
    const withSignal = ({ addresses }: experimental.Endpoint): experimental.Endpoint => ({
      addresses: addresses.map((address) => ({ ...address, signal })),
    });
    this.#inner = experimental.createResolver(
      { scheme: "dns", path },
      (found, ...rest) =>
        listener(found.ok ? { ok: true, value: found.value.map(withSignal) } : found, ...rest),
      options,
    );
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#inner.updateResolution();
  }

  destroy(): void {
    this.#inner.destroy();
  }
}

/** The target and the options of a channel whose sockets are all destroyed when `signal` aborts. */
export function abortableDials(
  address: string,
  signal: AbortSignal,
): { target: string; options: ChannelOptions } {
  if (!HOST_AND_PORT.test(address)) return { target: address, options: {} };
  experimental.registerResolver(SCHEME, SignallingResolver);
  return { target: `${SCHEME}:${address}`, options: { [SIGNAL]: signal } };
}
