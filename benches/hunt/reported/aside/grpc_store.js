// A gRPC store with messages in JSON. Its files are in the shared directory, which power cuts and disk errors spare.
const { randomUUID } = require("node:crypto");
const fs = require("node:fs");
const { library, serve } = require("../libraries/serve.js");

const grpc = library("@grpc/grpc-js");
const encode = (/** @type {unknown} */ message) => Buffer.from(JSON.stringify(message));
const decode = (/** @type {Buffer} */ bytes) => JSON.parse(String(bytes));
const PATH = "/Store/Apply";

/**
 * @param {{request: {key: string, value?: string}}} call
 * @param {(error: null, response: {value?: string}) => void} respond
 */
function apply({ request: { key, value } }, respond) {
  const file = `${process.env.CHAOS_SHARED}/${key}`;
  if (value) {
    const draft = `${file}.${randomUUID()}`;
    fs.writeFileSync(draft, value);
    fs.renameSync(draft, file);
  }
  respond(null, !value && fs.existsSync(file) ? { value: fs.readFileSync(file, "utf8") } : {});
}

/** @param {string} address */
exports.listen = (address) => {
  const server = new grpc.Server();
  server.register(PATH, apply, encode, decode, "unary");
  return new Promise((resolve, reject) =>
    server.bindAsync(address, grpc.ServerCredentials.createInsecure(), (/** @type {Error | null} */ error) =>
      error ? reject(error) : resolve(null),
    ),
  );
};

/**
 * Serves HTTP requests by calls to the store, each with a deadline of one second.
 * @param {string} target
 * @param {object} options
 */
exports.forward = (target, options = {}) => {
  const client = new grpc.Client(target, grpc.credentials.createInsecure(), options);
  const call = (/** @type {string} */ key, /** @type {string} */ value) =>
    new Promise((resolve, reject) => {
      const done = (/** @type {Error | null} */ error, /** @type {{value?: string}} */ result) => (error ? reject(error) : resolve(result.value));
      client.makeUnaryRequest(PATH, encode, decode, { key, value }, { deadline: Date.now() + 1000 }, done);
    });
  serve({ get: call, put: call });
};
