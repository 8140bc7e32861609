// Serves the keys of a Redis Cluster through ioredis.
const { library, serve } = require("../libraries/serve.js");

const { Cluster } = library("ioredis");
const cluster = new Cluster([{ host: "db", port: 6379 }]);
cluster.on("error", (/** @type {Error} */ error) => console.log(String(error)));

serve({ get: (key) => cluster.get(key), put: (key, value) => cluster.set(key, value) });
