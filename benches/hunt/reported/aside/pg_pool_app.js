// Serves a table of PostgreSQL through pg-pool.
const { library, serve } = require("../libraries/serve.js");

const Pool = library("pg-pool");
const pool = new Pool({ host: process.env.CHAOS_DB_IPS, port: Number(process.env.CHAOS_PORT), user: "postgres" });
pool.on("error", (/** @type {Error} */ error) => console.log(String(error)));

serve({
  get: async (key) => (await pool.query("select v from kv where k = $1", [key])).rows[0]?.v,
  put: (key, value) => pool.query("insert into kv values ($1, $2) on conflict (k) do update set v = excluded.v", [key, value]),
});
