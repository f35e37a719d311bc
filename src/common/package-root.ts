/**
 * Where the package's own files are. The library must not use this, because a program that bundles
 * it has no such folder.
 */

/** The same folder from src/common and from dist/bundle. */
export const PACKAGE_URL: URL = new URL("../../", import.meta.url);
