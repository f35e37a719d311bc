/**
 * The version of this product, from its package file.
 */

import { VERSION } from "../../../common/wire/package-files.ts";

export function productVersion(): string {
  return VERSION;
}
