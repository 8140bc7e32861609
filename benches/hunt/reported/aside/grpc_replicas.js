// With the argument `store`, a replica of the store. Otherwise an application that calls the replicas in turn.
const { forward, listen } = require("./grpc_store.js");

const { CHAOS_IP, CHAOS_PORT, CHAOS_STORE_IPS } = process.env;
if (process.argv[2] === "store") {
  listen(`${CHAOS_IP}:${CHAOS_PORT}`).then(() => console.log("listening"));
} else {
  const replicas = `${CHAOS_STORE_IPS}`.split(",").map((ip) => `${ip}:${CHAOS_PORT}`);
  forward(`ipv4:${replicas.join(",")}`, { "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }) });
}
