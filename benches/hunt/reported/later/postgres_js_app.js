// Serves a table of PostgreSQL through Postgres.js.
const { library, serve } = require("../libraries/serve.js");

const sql = library("postgres")({ host: "db", port: Number(process.env.CHAOS_PORT), username: "postgres", database: "postgres" });

serve({
  get: async (key) => (await sql`select v from kv where k = ${key}`)[0]?.v,
  put: (key, value) => sql`insert into kv values (${key}, ${value}) on conflict (k) do update set v = excluded.v`,
});
