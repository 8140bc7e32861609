// Serves a file of jsonl-db. `POST /compress/db` compacts it.
const { library, serve } = require("../libraries/serve.js");

const { JsonlDB } = library("@alcalzone/jsonl-db");
const db = new JsonlDB(`${process.env.CHAOS_DATA}/db`, { ignoreReadErrors: true });

db.open().then(() =>
  serve({
    get: async (key) => db.get(key),
    put: async (key, value) => db.set(key, value),
    // The library's own timer also leaves a failure of this call unhandled.
    compress: async () => void db.compress(),
  }),
);
