// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: translates the addresses of a cluster that shares its localhost, by the same rules as
 * backend/switch/src/middlebox/localhost.rs.
 *
 * A packet for another node's port is diverted from the loopback device to the node's wire. It gets the nodes' own
 * addresses when it enters the switch, and those that its receiver expects at the end of the receiver's wire. So the
 * last step also applies to the frames that the tester's switch carries or forges.
 */

#include <linux/hashtable.h>
#include <linux/jhash.h>
#include <linux/tcp.h>
#include <linux/uaccess.h>
#include <net/ip.h>
#include <net/ipv6.h>
#include "chaos_switch.h"

#define LOCALHOST htonl(INADDR_LOOPBACK)
#define PORTS 65536
/* Linux's first ephemeral port. A datagram for such a port is mostly a response. */
#define EPHEMERAL 32768

/* A node, or the client programs. */
struct host {
	struct net_device *device;
	__be32 address;
};

struct flow {
	__be32 from, to;
	__be16 from_port, to_port;
	u32 protocol;
};

/* The destination of a SYN or a datagram. backend/sys/src/switch.rs has the same structure. */
struct contact {
	__be32 sender;
	struct in6_addr address;
	u16 port, protocol;
};

struct known_flow {
	struct hlist_node link;
	struct flow flow;
};

struct known_contact {
	struct hlist_node link;
	struct list_head place;
	struct contact contact;
};

/* For each port the address of the node that listens on it, or 0. Null if localhost is not shared. */
static __be32 *owners;
/* For each other port, who last sent a datagram from it, and to which listed port. Its response may go to 127.0.0.1. */
static struct {
	__be32 address;
	__be16 port;
} askers[PORTS];
/* The flows that were sent to 127.0.0.1, and not to a node's own address. */
static DEFINE_HASHTABLE(local_flows, 12);
static DEFINE_HASHTABLE(contacts, 8);
static LIST_HEAD(unreported);

#define owner(port) owners[ntohs(port)]
#define hash_of(key) jhash(&(key), sizeof(key), 0)

/* False unless it is a whole IPv4 packet of TCP or UDP. */
static bool parse(struct sk_buff *frame, struct flow *flow)
{
	struct iphdr ip;
	__be16 ports[2];

	if (frame->protocol != htons(ETH_P_IP) || skb_copy_bits(frame, 0, &ip, sizeof(ip)) || ip_is_fragment(&ip) ||
	    (ip.protocol != IPPROTO_TCP && ip.protocol != IPPROTO_UDP) || skb_copy_bits(frame, ip.ihl * 4, ports, sizeof(ports)))
		return false;
	*flow = (struct flow){ ip.saddr, ip.daddr, ports[0], ports[1], ip.protocol };
	return true;
}

/* The checksum of TCP or UDP stays as it is, and the receiver does not verify it. */
static void rewrite(struct sk_buff *frame, __be32 from, __be32 to)
{
	struct iphdr *ip;

	if (skb_ensure_writable(frame, sizeof(*ip)))
		return;
	ip = (struct iphdr *)frame->data;
	csum_replace4(&ip->check, ip->saddr, from);
	csum_replace4(&ip->check, ip->daddr, to);
	ip->saddr = from;
	ip->daddr = to;
	if (frame->ip_summed != CHECKSUM_PARTIAL)
		frame->ip_summed = CHECKSUM_UNNECESSARY;
}

static struct known_flow *find_local(struct flow flow)
{
	struct known_flow *known;

	hash_for_each_possible(local_flows, known, link, hash_of(flow))
		if (!memcmp(&known->flow, &flow, sizeof(flow)))
			return known;
	return NULL;
}

static void set_local(struct flow flow, bool is_local)
{
	struct known_flow *known = find_local(flow);

	if (known && !is_local) {
		hash_del(&known->link);
		kfree(known);
	} else if (!known && is_local && (known = kmalloc(sizeof(*known), GFP_ATOMIC))) {
		known->flow = flow;
		hash_add(local_flows, &known->link, hash_of(flow));
	}
}

static bool parse_contact(struct sk_buff *frame, struct contact *contact)
{
	struct ipv6hdr ip6;
	struct iphdr ip;
	struct tcphdr tcp;
	__be16 ports[2];
	int start;

	if (frame->protocol == htons(ETH_P_IPV6) && !skb_copy_bits(frame, 0, &ip6, sizeof(ip6))) {
		contact->address = ip6.daddr;
		contact->protocol = ip6.nexthdr;
		start = sizeof(ip6);
	} else if (frame->protocol == htons(ETH_P_IP) && !skb_copy_bits(frame, 0, &ip, sizeof(ip)) && !ip_is_fragment(&ip)) {
		ipv6_addr_set_v4mapped(ip.daddr, &contact->address);
		contact->protocol = ip.protocol;
		start = ip.ihl * 4;
	} else {
		return false;
	}
	if (skb_copy_bits(frame, start, ports, sizeof(ports)))
		return false;
	contact->port = ntohs(ports[1]);
	if (contact->protocol == IPPROTO_UDP)
		return contact->port < EPHEMERAL || owners[contact->port];
	return contact->protocol == IPPROTO_TCP && !skb_copy_bits(frame, start, &tcp, sizeof(tcp)) && tcp.syn && !tcp.ack;
}

/* Records where a node looks for its peers. */
static void observe(struct sk_buff *frame, __be32 sender)
{
	struct contact contact = { .sender = sender };
	struct known_contact *known;

	if (!parse_contact(frame, &contact))
		return;
	hash_for_each_possible(contacts, known, link, hash_of(contact))
		if (!memcmp(&known->contact, &contact, sizeof(contact)))
			return;
	known = kmalloc(sizeof(*known), GFP_ATOMIC);
	if (!known)
		return;
	known->contact = contact;
	hash_add(contacts, &known->link, hash_of(contact));
	list_add_tail(&known->place, &unreported);
}

/* Writes the oldest contact that the tester does not know. Returns 0 if there is none. */
long chaos_next_contact(void __user *to)
{
	struct known_contact *known;

	local_bh_disable();
	known = list_first_entry_or_null(&unreported, struct known_contact, place);
	if (known)
		list_del(&known->place);
	local_bh_enable();
	if (!known)
		return 0;
	return copy_to_user(to, &known->contact, sizeof(known->contact)) ? -EFAULT : 1;
}

/* The address of the node that has the destination port, or 0. */
static __be32 receiver(struct flow flow)
{
	bool is_response = flow.protocol == IPPROTO_UDP && askers[ntohs(flow.to_port)].port == flow.from_port;

	return owner(flow.to_port) ?: is_response ? askers[ntohs(flow.to_port)].address : 0;
}

static bool is_for_peer(struct flow flow, __be32 sender)
{
	return flow.to == LOCALHOST && receiver(flow) && receiver(flow) != sender;
}

/* Gets the frames of a host's loopback device. */
static rx_handler_result_t divert(struct sk_buff **received)
{
	struct sk_buff *frame = *received;
	struct host *host = rcu_dereference(frame->dev->rx_handler_data);
	struct flow flow;

	if (!parse(frame, &flow) || !is_for_peer(flow, host->address)) {
		/* The port now belongs to a sender on this node. */
		if (parse(frame, &flow) && flow.protocol == IPPROTO_UDP)
			askers[ntohs(flow.from_port)].address = 0;
		observe(frame, host->address);
		return RX_HANDLER_PASS;
	}
	frame = skb_share_check(frame, GFP_ATOMIC);
	if (frame) {
		skb_push(frame, ETH_HLEN);
		frame->dev = host->device;
		dev_queue_xmit(frame);
	}
	return RX_HANDLER_CONSUMED;
}

/* Gives a frame that enters the switch the nodes' own addresses. */
void chaos_admit(struct sk_buff *frame, __be32 sender)
{
	struct flow flow;
	bool is_local;

	if (!owners || !parse(frame, &flow))
		return;
	observe(frame, sender);
	is_local = is_for_peer(flow, sender);
	flow.from = sender;
	if (is_local)
		flow.to = receiver(flow);
	if (is_local && flow.protocol == IPPROTO_UDP) {
		askers[ntohs(flow.from_port)].address = sender;
		askers[ntohs(flow.from_port)].port = flow.to_port;
	}
	set_local(flow, is_local);
	rewrite(frame, flow.from, flow.to);
}

/* Gets the frames that arrive at a host, and gives them the addresses that it expects. */
static rx_handler_result_t localize(struct sk_buff **received)
{
	struct sk_buff *frame = skb_share_check(*received, GFP_ATOMIC);
	struct flow flow, back;

	if (!frame)
		return RX_HANDLER_CONSUMED;
	*received = frame;
	if (!parse(frame, &flow))
		return RX_HANDLER_PASS;
	/* A diverted frame still has the MAC address of the loopback device. */
	if (frame->pkt_type == PACKET_OTHERHOST)
		frame->pkt_type = PACKET_HOST;
	back = (struct flow){ flow.to, flow.from, flow.to_port, flow.from_port, flow.protocol };
	/* Only a listed port can be reached at 127.0.0.1, so any other sender keeps its own address. */
	if (owner(flow.from_port) == flow.from && (find_local(flow) || find_local(back)))
		rewrite(frame, LOCALHOST, LOCALHOST);
	else if (owner(flow.to_port) == flow.to)
		rewrite(frame, flow.from, LOCALHOST);
	return RX_HANDLER_PASS;
}

int chaos_share_ports(const __be32 __user *table)
{
	__be32 *copy = vmemdup_array_user(table, PORTS, sizeof(*table));

	if (IS_ERR(copy))
		return PTR_ERR(copy);
	owners = copy;
	return 0;
}

/* Includes the host at the other end of a veth device of the switch. The caller holds the RTNL lock. */
int chaos_share_localhost(struct net_device *wire, __be32 address)
{
	struct host *host = kmalloc(sizeof(*host), GFP_KERNEL);

	if (!host)
		return -ENOMEM;
	scoped_guard(rcu)
		*host = (struct host){ wire->netdev_ops->ndo_get_peer_dev(wire), address };
	dev_hold(host->device);
	return netdev_rx_handler_register(host->device, localize, NULL) ?:
	       netdev_rx_handler_register(dev_net(host->device)->loopback_dev, divert, host);
}
