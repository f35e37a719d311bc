// Loaded into a process and its threads, whose connections then go through the test's proxies.
// DETOURS is a JSON object that has a proxy's port for each target's port.
"use strict";

const { Socket } = require("node:net");

const detours = JSON.parse(process.env.DETOURS);
const connect = Object.getOwnPropertyDescriptor(Socket.prototype, "connect").value;

Socket.prototype.connect = function (...given) {
  // net.connect passes its arguments as one array.
  const list = Array.isArray(given[0]) ? given[0] : given;
  const port = detours[list[0]?.port];
  if (port !== undefined) list[0] = { ...list[0], port };
  return connect.apply(this, given);
};
