// A campaign of the npm library etcd3 emits `elected` after it has lost its lease: docs/findings/etcd3-elected.md.
// Usage: node etcd3-elected.js URL_OF_A_SCRATCH_ETCD
// @ts-expect-error: the library is not installed for the type check.
const { Etcd3 } = require("etcd3");
const { setTimeout: sleep } = require("node:timers/promises");

const client = new Etcd3({ hosts: [process.argv[2]] });

/** @param {string} name */
async function campaign(name) {
  const started = client.election("example", 3).campaign(name);
  started.on("elected", () => console.log(`${name}: elected`));
  started.on("error", () => console.log(`${name}: error`));
  await sleep(1000);
  return started;
}

async function main() {
  const [a, b] = [await campaign("a"), await campaign("b"), await campaign("c")];
  // For etcd, this is the same as an expiry.
  await client.leaseClient.leaseRevoke({ ID: (await b.getCampaignKey()).split("/").pop() });
  await sleep(2000);
  console.log("a: resigns");
  await a.resign();
  await sleep(1000);
  process.exit();
}

main();
