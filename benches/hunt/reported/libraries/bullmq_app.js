// The store of jobs.py with BullMQ. The producer and the worker share a process.
const { randomUUID } = require("node:crypto");
const { EventEmitter, once } = require("node:events");
const fs = require("node:fs");
const { library, serve } = require("./serve.js");

const { Queue, Worker } = library("bullmq");
const connection = { host: process.env.CHAOS_DB_IPS, port: Number(process.env.CHAOS_PORT) };
const results = new EventEmitter();
const queue = new Queue("jobs", { connection });
const worker = new Worker("jobs", async (/** @type {{name: string, data: string}} */ job) => results.emit(job.name, job.data), { connection });
for (const emitter of [queue, worker]) {
  emitter.on("error", (/** @type {Error} */ error) => console.log(String(error)));
}

process.chdir(String(process.env.CHAOS_SHARED));
serve({
  get: async (key) => (fs.existsSync(key) ? fs.readFileSync(key, "utf8") : null),
  async put(key, value) {
    const name = randomUUID();
    const done = once(results, name, { signal: AbortSignal.timeout(2500) }).catch(() => Promise.reject("no worker ran the job"));
    const [[result]] = await Promise.all([done, queue.add(name, value)]);
    fs.writeFileSync(name, result);
    fs.renameSync(name, key);
  },
});
