// The HTTP server of the Node adapters. `POST /OPERATION/KEY` calls a function with the key and the body.
const { createServer } = require("node:http");
const { text } = require("node:stream/consumers");

/** @param {Record<string, (key: string, value: string) => Promise<unknown>>} operations */
exports.serve = (operations) => {
  createServer(async (request, response) => {
    const [, name, key] = String(request.url).split("/");
    try {
      const value = await text(request);
      const result = await operations[name](key, value);
      response.statusCode = value || result ? 200 : 404;
      response.end(value ? "" : String(result ?? ""));
    } catch (error) {
      console.log(request.url, String(error));
      response.statusCode = 500;
      response.end();
    }
  }).listen(Number(process.env.CHAOS_PORT));
};

/**
 * Loads a package that benches/hunt/with has installed, and that the type checker therefore cannot resolve.
 * @param {string} name
 */
exports.library = (name) => require(name);
