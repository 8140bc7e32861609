// A worker that campaigns in an election of etcd3, and campaigns anew after any error.
// @ts-expect-error: benches/hunt/with installs it.
const { Etcd3 } = require("etcd3");

const election = new Etcd3({ hosts: `http://${process.env.CHAOS_STORE_IPS}:2379` }).election("work");

function compete() {
  const campaign = election.campaign(process.env.CHAOS_ID);
  campaign.on("elected", () => console.log("I lead"));
  campaign.on("error", (/** @type {Error} */ error) => console.log(error.message));
  campaign.once("error", () => {
    console.log("I step down");
    campaign.removeAllListeners("elected").resign().catch(console.log);
    setTimeout(compete, 1000);
  });
}

compete();
