// Serves a NeDB file with a document for each key.
const { promisify } = require("node:util");
const { library, serve } = require("./serve.js");

const Datastore = library("nedb");
const store = new Datastore({ filename: `${process.env.CHAOS_DATA}/db` });
const [load, findOne, update] = [store.loadDatabase, store.findOne, store.update].map((method) => promisify(method).bind(store));

load().then(() =>
  serve({
    get: async (key) => (await findOne({ key }))?.value,
    put: (key, value) => update({ key }, { key, value }, { upsert: true }),
  }),
);
