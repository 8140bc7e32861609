// Serves keys that are in memory. Each operation is a request over NATS, to which the same process responds.
const { library, serve } = require("../libraries/serve.js");

const { connect } = library("nats");
const values = new Map();

async function main() {
  const servers = `broker:${process.env.CHAOS_PORT}`;
  const nats = await connect({ servers, maxReconnectAttempts: -1, waitOnFirstConnect: true });
  serve({
    get: async (key) => Buffer.from((await nats.request(`kv.${key}`)).data).toString(),
    put: (key, value) => nats.request(`kv.${key}`, Buffer.from(value)),
  });
  for await (const request of nats.subscribe("kv.*")) {
    if (request.data.length) values.set(request.subject, Buffer.from(request.data));
    request.respond(request.data.length ? undefined : values.get(request.subject));
  }
}

main();
