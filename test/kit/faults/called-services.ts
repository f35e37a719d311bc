/**
 * The services of a channel that has one way for all calls: each method of each service is what
 * `methodOf` gives for its name.
 */

import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../src/common/wire/methods.ts";

export function calledServices(
  methodOf: (service: keyof ApiServices, method: string) => unknown,
): ApiServices {
  return byMethod(({ method, service }) => methodOf(service, method));
}
