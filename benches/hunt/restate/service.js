// A virtual object with one value. Both handlers are exclusive, so Restate runs them one at a time for each key.
// @ts-expect-error: the library is not installed for the type check.
const restate = require("@restatedev/restate-sdk");

/** @typedef {{ get(name: string): Promise<string | null>, set(name: string, value: string): void }} Context */

// @ts-expect-error: the SDK needs this function, which Node.js has only since version 22.
Promise.withResolvers ??= () => {
  const parts = {};
  const promise = new Promise((resolve, reject) => Object.assign(parts, { resolve, reject }));
  return { promise, ...parts };
};

const register = restate.object({
  name: "register",
  handlers: {
    /** @param {Context} context */
    get: (context) => context.get("value"),
    /** @param {Context} context @param {string} value */
    put: async (context, value) => context.set("value", value),
  },
});
restate.serve({ services: [register], port: 9080 });
