// Serves a collection of LokiJS, and saves the database after each write. Operations run one at a time.
const { promisify } = require("node:util");
const { library, serve } = require("../libraries/serve.js");

const Loki = library("lokijs");
const db = new Loki(`${process.env.CHAOS_DATA}/db`);
const save = promisify(db.saveDatabase).bind(db);
const collection = () => db.getCollection("kv") ?? db.addCollection("kv");

/** @type {Promise<unknown>} */
let last = Promise.resolve();
/** @param {() => unknown} operation */
function inTurn(operation) {
  const result = last.then(operation);
  last = result.catch(() => {});
  return result;
}

db.loadDatabase({}, (/** @type {unknown} */ error) => {
  if (error) console.log(String(error));
  serve({
    get: (key) => inTurn(() => collection().findOne({ key })?.value),
    put: (key, value) =>
      inTurn(() => {
        const found = collection().findOne({ key });
        if (found) collection().update(Object.assign(found, { value }));
        else collection().insert({ key, value });
        return save();
      }),
  });
});
