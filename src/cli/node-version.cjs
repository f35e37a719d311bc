// The one check of the Node version, shared by the binary and the bootstrap. It must parse and
// run on any Node that somebody may have, so it uses old syntax and nothing but its arguments.
// `engines` in package.json asks for 26. Only what cannot work is refused: undici needs 22.19.
"use strict";

/** One line with cause and remedy when this Node cannot run Cadastre, undefined when it can. */
exports.nodeVersionRefusal = function nodeVersionRefusal(versionText) {
  const parts = versionText.split(".").map(Number);
  const major = parts[0];
  const minor = parts[1];
  if (major > 22 || (major === 22 && minor >= 19)) return undefined;
  return (
    "cadastre: Node " +
    versionText +
    " is too old. Install Node 26, for example with `nvm install 26`, and run the command again."
  );
};
