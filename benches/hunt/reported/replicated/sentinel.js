// Serves the keys of Redis by HTTP, through the Sentinel client of node-redis.
const { createServer } = require("node:http");
const { text } = require("node:stream/consumers");
// @ts-expect-error: benches/hunt/with installs it.
const { createSentinel } = require("@redis/client");

const sentinelRootNodes = `${process.env.CHAOS_DB_IPS}`.split(",").map((host) => ({ host, port: 26379 }));
const redis = createSentinel({ name: "main", sentinelRootNodes });
redis.on("error", (/** @type {Error} */ error) => console.log(`${error}`));

const server = createServer(async (request, response) => {
  try {
    const result = await (request.method === "PUT" ? redis.set(request.url, await text(request)) : redis.get(request.url));
    response.writeHead(result === null ? 404 : 200).end(result);
  } catch (error) {
    console.log(`${error}`);
    response.writeHead(503).end();
  }
});
redis.connect().then(() => server.listen(process.env.CHAOS_PORT));
