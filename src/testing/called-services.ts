/**
 * The services of a channel that has one way for all calls: each method of each service is what
 * `methodOf` gives for its name.
 */

import type { ApiServices } from "../common/wire/api-services.ts";
import { byMethod } from "../common/wire/methods.ts";

export function calledServices(
  methodOf: (service: keyof ApiServices, method: string) => unknown,
): ApiServices {
  return byMethod(({ method, service }) => methodOf(service, method));
}
