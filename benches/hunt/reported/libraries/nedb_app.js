// Serves a NeDB file with a document for each key.
const util = require("node:util");
const { library, serve } = require("./serve.js");

// NeDB calls these functions, which Node.js no longer has.
Object.assign(util, { isArray: Array.isArray, isDate: util.types.isDate, isRegExp: util.types.isRegExp });
const Datastore = library("nedb");
const store = new Datastore({ filename: `${process.env.CHAOS_DATA}/db` });
const [load, findOne, update] = [store.loadDatabase, store.findOne, store.update].map((method) => util.promisify(method).bind(store));

load().then(() =>
  serve({
    get: async (key) => (await findOne({ key }))?.value,
    put: (key, value) => update({ key }, { key, value }, { upsert: true }),
  }),
);
