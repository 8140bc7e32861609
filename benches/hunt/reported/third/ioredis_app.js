// Serves the keys of the Redis master that ioredis finds through Sentinel.
const { library, serve } = require("../libraries/serve.js");

const Redis = library("ioredis");
const sentinels = `${process.env.CHAOS_DB_IPS}`.split(",").map((host) => ({ host, port: 26379 }));
const redis = new Redis({ name: "main", sentinels, sentinelCommandTimeout: 1000 });
redis.on("error", (/** @type {Error} */ error) => console.log(String(error)));

serve({ get: (key) => redis.get(key), put: (key, value) => redis.set(key, value) });
