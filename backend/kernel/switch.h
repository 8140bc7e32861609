/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs: what switch.c calls in localhost.c. */
#ifndef __CHAOS_SWITCH_H__
#define __CHAOS_SWITCH_H__

#include <linux/netdevice.h>

int chaos_share_ports(const __be32 __user *table);
int chaos_share_localhost(struct net_device *wire, __be32 address);
void chaos_admit(struct sk_buff *frame, __be32 sender);
long chaos_next_contact(void __user *to);

#endif
