/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs, mappings of the host's files: what the hooks call, and what overlay.c needs from overlayfs/file.c. */
#ifndef __CHAOS_OVERLAY_H__
#define __CHAOS_OVERLAY_H__

struct file;

void chaos_copy_before_mapping(struct file *file, unsigned long flags);
void chaos_check_mappings(struct file *file);
void chaos_map_copy(struct file *file);

#endif
