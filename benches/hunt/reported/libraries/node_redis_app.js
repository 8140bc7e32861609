// Serves the keys of Redis through node-redis. Only a password or a database other than 0 gives its connections a handshake.
const { library, serve } = require("./serve.js");

const client = library("redis").createClient({ url: `redis://${process.env.CHAOS_DB_IPS}:${process.env.CHAOS_PORT}/1` });
client.on("error", (/** @type {Error} */ error) => console.log(String(error)));
client.connect();
serve({ get: (key) => client.get(key), put: (key, value) => client.set(key, value) });
