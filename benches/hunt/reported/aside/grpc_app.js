// Reaches the store through a Unix socket, as one does a sidecar. Both share a process.
const fs = require("node:fs");
const { forward, listen } = require("./grpc_store.js");

const socket = `${process.env.CHAOS_SHARED}/store.sock`;
fs.rmSync(socket, { force: true });
listen(`unix:${socket}`).then(() => forward(`unix:${socket}`));
