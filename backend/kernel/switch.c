// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the kernel's side: /dev/chaos-switch, which carries the frames of the cluster.
 *
 * A switch in the tester needs five system calls for each frame. Here the tester only decides: it forecasts what will
 * happen to the next frames of a link, and this file does that to them. A frame without a forecast waits until the
 * tester has made one, which takes no virtual time. When the rules of the links change, the tester recalls all
 * forecasts, and learns how much of each was used. backend/sys/src/switch.rs has the same numbers and structures.
 */

#include <linux/etherdevice.h>
#include <linux/fs.h>
#include <linux/hrtimer.h>
#include <linux/ip.h>
#include <linux/miscdevice.h>
#include <linux/net.h>
#include <linux/rtnetlink.h>
#include <linux/tcp.h>
#include <linux/uaccess.h>
#include <linux/wait.h>
#include <net/checksum.h>
#include <net/ip.h>
#include <net/sock.h>
#include <chaos.h>
#include "chaos_switch.h"

enum { PLUG = 0xc500, AWAIT, FORECAST, RECALL, SHARE, CONTACT };

#define MOST_ENDPOINTS 256
#define MOST_PASSAGES 4096
#define MOST_BYTES (128 << 20)
/* The same as in chaos/network/src/links.rs. */
#define LONGEST_QUEUE (250 * NSEC_PER_MSEC)
#define LONGEST_TRANSMISSION NSEC_PER_SEC

/* In the place of a time: the frame is dropped, is not held back, or has no copy. */
#define NONE U64_MAX

/* What happens to one frame, in nanoseconds: see `Passage` in chaos/network/src/links.rs. */
struct passage {
	u64 delay, hold, copy, bandwidth, resets;
};

struct plug {
	/* Any socket in the namespace of the devices. */
	u32 socket;
	u32 count;
	struct {
		u32 device;
		__be32 address;
	} endpoints[MOST_ENDPOINTS];
	/* More addresses of endpoints, up to the first that is 0. */
	struct {
		u32 endpoint;
		__be32 address;
	} aliases[MOST_ENDPOINTS];
};

/* A shared localhost: see localhost.c. Client programs then have a wire of their own, with the links of the clients. */
struct sharing {
	u32 programs_device;
	__be32 programs_address;
	const __be32 __user *owners;
};

struct forecast {
	u32 link, count;
	struct passage __user *passages;
};

struct link {
	struct passage *passages;
	u32 count, used;
	/* When the last frame arrives. Later frames do not arrive before that. */
	u64 floor;
	/* Until when its bandwidth is used up. */
	u64 busy;
	/* The connections that it has reset since the last recall. */
	u32 resets;
	/* The frames without a forecast. A link that has some is in `starved`. */
	struct sk_buff_head waiting;
	struct list_head place;
};

struct held {
	struct hrtimer timer;
	struct sk_buff *frame;
};

/* A machine has one cluster, until its end. Link `from * plugged.count + to` connects two of its endpoints. */
static struct plug plugged;
static struct net_device *devices[MOST_ENDPOINTS];
static struct sharing sharing;
static struct net_device *programs;
static struct link *links;
static LIST_HEAD(starved);
static DECLARE_WAIT_QUEUE_HEAD(tester);
static unsigned long held_bytes;
/* Frames for which there was no room, since the last recall. */
static u32 lost;

#define sent_at(frame) (*(u64 *)(frame)->cb)

static struct net_device *wire_to(unsigned int endpoint, __be32 address)
{
	return programs && address == sharing.programs_address ? programs : devices[endpoint];
}

/* Shows a frame to the host. This neither allocates nor takes time, so the run is the same without it. */
static void capture(struct link *link, struct sk_buff *frame, u64 sent, u64 arrived, u64 again, bool is_forged)
{
	static struct chaos_packet packet;
	u32 from = (link - links) / plugged.count, to = (link - links) % plugged.count, clients = plugged.count - 1;

	if (!frame || from == clients || to == clients || !chaos_captures())
		return;
	packet = (struct chaos_packet){ .sent = sent, .arrived = arrived, .again = again, .from = from, .to = to,
					.is_forged = is_forged, .length = frame->len - ETH_HLEN };
	if (!skb_copy_bits(frame, ETH_HLEN, packet.bytes, min_t(u64, packet.length, sizeof(packet.bytes))))
		chaos_report_packet(&packet);
}

static enum hrtimer_restart arrive(struct hrtimer *timer)
{
	struct held *held = container_of(timer, struct held, timer);

	held_bytes -= held->frame->truesize;
	if (dev_queue_xmit(held->frame))
		lost++;
	kfree(held);
	return HRTIMER_NORESTART;
}

/* Timers of the same time expire in the order of their starts. */
static void deliver(struct sk_buff *frame, u64 at)
{
	struct held *held = frame && held_bytes < MOST_BYTES ? kmalloc(sizeof(*held), GFP_ATOMIC) : NULL;

	if (!held) {
		lost++;
		kfree_skb(frame);
		return;
	}
	held_bytes += frame->truesize;
	held->frame = frame;
	hrtimer_setup(&held->timer, arrive, CLOCK_MONOTONIC, HRTIMER_MODE_ABS_SOFT);
	hrtimer_start(&held->timer, at, HRTIMER_MODE_ABS_SOFT);
}

/* An RST with the Ethernet header of this frame. */
static struct sk_buff *rst(struct sk_buff *like, unsigned int to, const struct iphdr *ip, const struct tcphdr *tcp)
{
	struct sk_buff *frame = alloc_skb(ETH_HLEN + sizeof(*ip) + sizeof(*tcp), GFP_ATOMIC);
	struct iphdr *header;
	struct tcphdr *segment;

	if (!frame)
		return NULL;
	skb_put_data(frame, like->data, ETH_HLEN);
	skb_set_network_header(frame, ETH_HLEN);
	header = skb_put(frame, sizeof(*ip));
	*header = (struct iphdr){ .version = 4, .ihl = 5, .tot_len = htons(sizeof(*ip) + sizeof(*tcp)), .ttl = 64,
				  .protocol = IPPROTO_TCP, .saddr = ip->saddr, .daddr = ip->daddr };
	ip_send_check(header);
	segment = skb_put(frame, sizeof(*tcp));
	*segment = (struct tcphdr){ .source = tcp->source, .dest = tcp->dest, .seq = tcp->seq, .doff = 5, .rst = 1 };
	segment->check = csum_tcpudp_magic(ip->saddr, ip->daddr, sizeof(*tcp), IPPROTO_TCP,
					   csum_partial(segment, sizeof(*tcp), 0));
	frame->protocol = htons(ETH_P_IP);
	frame->dev = wire_to(to, ip->daddr);
	return frame;
}

/* If it is a TCP segment with data, sends an RST to both ends. The same as backend/switch/src/middlebox/reset.rs. */
static bool reset(struct link *link, struct sk_buff *frame, u64 at)
{
	u32 from = (link - links) / plugged.count, to = (link - links) % plugged.count;
	struct sk_buff *forged;
	struct iphdr ip;
	struct tcphdr tcp;

	if (skb_copy_bits(frame, ETH_HLEN, &ip, sizeof(ip)) || ip.protocol != IPPROTO_TCP || ip_is_fragment(&ip) ||
	    skb_copy_bits(frame, ETH_HLEN + ip.ihl * 4, &tcp, sizeof(tcp)) || tcp.syn || tcp.rst ||
	    frame->len <= ETH_HLEN + ip.ihl * 4 + tcp.doff * 4)
		return false;
	capture(link, frame, sent_at(frame), NONE, NONE, false);
	forged = rst(frame, to, &ip, &tcp);
	capture(link, forged, sent_at(frame), at, NONE, true);
	deliver(forged, at);
	swap(ip.saddr, ip.daddr);
	swap(tcp.source, tcp.dest);
	tcp.seq = tcp.ack_seq;
	forged = rst(frame, from, &ip, &tcp);
	capture(&links[to * plugged.count + from], forged, sent_at(frame), at, NONE, true);
	deliver(forged, at);
	link->resets++;
	return true;
}

/* The same as `Link::deliver` in chaos/network/src/links.rs. */
static void carry(struct link *link, struct sk_buff *frame, const struct passage *passage)
{
	u64 sent = sent_at(frame), hold = passage->hold == NONE ? 0 : passage->hold, alone, at, again;

	if (passage->delay == NONE || (passage->bandwidth != NONE && link->busy > sent + LONGEST_QUEUE)) {
		capture(link, frame, sent, NONE, NONE, false);
		kfree_skb(frame);
		return;
	}
	if (passage->bandwidth != NONE)
		sent = link->busy = max(link->busy, sent) +
				    min_t(u64, (u64)frame->len * NSEC_PER_SEC / passage->bandwidth, LONGEST_TRANSMISSION);
	alone = sent + passage->delay;
	at = max(link->floor, alone) + hold;
	if (passage->resets && reset(link, frame, at)) {
		kfree_skb(frame);
		return;
	}
	again = passage->copy == NONE ? NONE : max(at, alone + hold + passage->copy);
	capture(link, frame, sent_at(frame), at, again, false);
	if (again != NONE) {
		deliver(skb_clone(frame, GFP_ATOMIC), at);
		at = again;
	}
	deliver(frame, at);
	if (passage->hold == NONE)
		link->floor = at;
}

/* With bottom halves disabled. */
static void advance(struct link *link)
{
	while (link->used < link->count && !skb_queue_empty(&link->waiting))
		carry(link, __skb_dequeue(&link->waiting), &link->passages[link->used++]);
	if (skb_queue_empty(&link->waiting)) {
		list_del_init(&link->place);
	} else if (list_empty(&link->place)) {
		list_add_tail(&link->place, &starved);
		wake_up(&tester);
	}
}

/* The endpoint that a frame is for, or -1. */
static int destination(struct sk_buff *frame)
{
	__be32 address;
	int i;

	if (frame->protocol != htons(ETH_P_IP) || !pskb_may_pull(frame, sizeof(struct iphdr)))
		return -1;
	address = ((struct iphdr *)frame->data)->daddr;
	if (programs && address == sharing.programs_address)
		return plugged.count - 1;
	for (i = 0; i < plugged.count; i++)
		if (plugged.endpoints[i].address == address)
			return i;
	for (i = 0; i < MOST_ENDPOINTS && plugged.aliases[i].address; i++)
		if (plugged.aliases[i].address == address && plugged.aliases[i].endpoint < plugged.count)
			return plugged.aliases[i].endpoint;
	return -1;
}

static rx_handler_result_t receive(struct sk_buff **received)
{
	unsigned long from = (unsigned long)rcu_dereference((*received)->dev->rx_handler_data);
	struct sk_buff *frame = skb_share_check(*received, GFP_ATOMIC);
	struct link *link;
	int to;

	if (!frame)
		return RX_HANDLER_CONSUMED;
	chaos_admit(frame, frame->dev == programs ? sharing.programs_address : plugged.endpoints[from].address);
	to = destination(frame);
	if (to < 0) {
		kfree_skb(frame);
		return RX_HANDLER_CONSUMED;
	}
	/* It has left the sender, whose TCP would otherwise wait for it. */
	skb_orphan(frame);
	skb_clear_tstamp(frame);
	frame->dev = wire_to(to, ((struct iphdr *)frame->data)->daddr);
	skb_push(frame, ETH_HLEN);
	sent_at(frame) = ktime_get_ns();
	link = &links[from * plugged.count + to];
	__skb_queue_tail(&link->waiting, frame);
	advance(link);
	return RX_HANDLER_CONSUMED;
}

static long plug(const void __user *from)
{
	struct socket *socket;
	struct net *net;
	unsigned long i;
	int error = 0;

	if (links)
		return -EBUSY;
	if (copy_from_user(&plugged, from, sizeof(plugged)) || plugged.count > MOST_ENDPOINTS)
		return -EINVAL;
	socket = sockfd_lookup(plugged.socket, &error);
	if (!socket)
		return error;
	net = get_net(sock_net(socket->sk));
	sockfd_put(socket);
	links = kvcalloc(plugged.count * plugged.count, sizeof(*links), GFP_KERNEL);
	if (!links)
		return -ENOMEM;
	for (i = 0; i < plugged.count * plugged.count; i++) {
		__skb_queue_head_init(&links[i].waiting);
		INIT_LIST_HEAD(&links[i].place);
	}
	for (i = 0; i < plugged.count; i++)
		if (!(devices[i] = dev_get_by_index(net, plugged.endpoints[i].device)))
			return -ENODEV;
	rtnl_lock();
	for (i = 0; i < plugged.count && !error; i++)
		error = netdev_rx_handler_register(devices[i], receive, (void *)i);
	rtnl_unlock();
	return error;
}

static long share(const void __user *from)
{
	unsigned long clients = plugged.count - 1, i;
	int error;

	if (programs)
		return -EBUSY;
	if (copy_from_user(&sharing, from, sizeof(sharing)))
		return -EFAULT;
	programs = dev_get_by_index(dev_net(devices[clients]), sharing.programs_device);
	error = programs ? chaos_share_ports(sharing.owners) : -ENODEV;
	if (error)
		return error;
	rtnl_lock();
	error = netdev_rx_handler_register(programs, receive, (void *)clients) ?:
		chaos_share_localhost(programs, sharing.programs_address);
	for (i = 0; i < clients && !error; i++)
		error = chaos_share_localhost(devices[i], plugged.endpoints[i].address);
	rtnl_unlock();
	return error;
}

/* Returns the number of a link whose forecast is used up, and which has a frame. */
static long await(void)
{
	return wait_event_interruptible(tester, !list_empty(&starved)) ?:
	       list_first_entry(&starved, struct link, place) - links;
}

static long forecast(const void __user *from)
{
	struct forecast new;
	struct passage *passages;
	struct link *link;

	if (copy_from_user(&new, from, sizeof(new)) || new.link >= plugged.count * plugged.count ||
	    new.count > MOST_PASSAGES)
		return -EINVAL;
	passages = vmemdup_array_user(new.passages, new.count, sizeof(*passages));
	if (IS_ERR(passages))
		return PTR_ERR(passages);
	link = &links[new.link];
	local_bh_disable();
	swap(link->passages, passages);
	link->count = new.count;
	link->used = 0;
	advance(link);
	local_bh_enable();
	kvfree(passages);
	return 0;
}

/* Writes for each link how much of its forecast was used, and its resets. Returns the number of lost frames. */
static long recall(u32 __user *to)
{
	unsigned int i;

	/* First all links stop, because frames may come while this waits for a page. */
	local_bh_disable();
	for (i = 0; i < plugged.count * plugged.count; i++)
		links[i].count = 0;
	local_bh_enable();
	for (i = 0; i < plugged.count * plugged.count; i++)
		if (put_user(xchg(&links[i].used, 0), to + 2 * i) ||
		    put_user(xchg(&links[i].resets, 0), to + 2 * i + 1))
			return -EFAULT;
	return xchg(&lost, 0);
}

static long control(struct file *file, unsigned int command, unsigned long argument)
{
	void __user *data = (void __user *)argument;

	if (command != PLUG && !links)
		return -ENXIO;
	switch (command) {
	case PLUG:
		return plug(data);
	case AWAIT:
		return await();
	case FORECAST:
		return forecast(data);
	case RECALL:
		return recall(data);
	case SHARE:
		return share(data);
	case CONTACT:
		return chaos_next_contact(data);
	default:
		return -ENOTTY;
	}
}

/* Nodes are root, too. */
static int open_switch(struct inode *inode, struct file *file)
{
	return task_tgid_nr(current) == 1 ? 0 : -EPERM;
}

static const struct file_operations operations = { .open = open_switch, .unlocked_ioctl = control };

static struct miscdevice device = { .minor = MISC_DYNAMIC_MINOR, .name = "chaos-switch", .fops = &operations };
builtin_misc_device(device);
