// The one check of the Node version, shared by the binary and the bootstrap. It must parse and
// run on any Node that somebody may have, so it uses old syntax and nothing but its arguments.
// The limit is that of `engines` in package.json.
"use strict";

/** One line with cause and remedy when this Node cannot run Cadastre, undefined when it can. */
exports.nodeVersionRefusal = function nodeVersionRefusal(versionText) {
  if (parseInt(versionText, 10) >= 26) return undefined;
  return (
    "cadastre: Node " +
    versionText +
    " is too old. Install Node 26, for example with `nvm install 26`, and run the command again."
  );
};
