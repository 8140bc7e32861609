// Serves a database of node-json-db, which saves and fsyncs its file after each write.
const { library, serve } = require("../libraries/serve.js");

const { Config, JsonDB } = library("node-json-db");
const db = new JsonDB(new Config(`${process.env.CHAOS_DATA}/db`, true, false, "/", true));

db.load().then(() => serve({ get: (key) => db.getObjectDefault(`/${key}`, null), put: (key, value) => db.push(`/${key}`, value) }));
