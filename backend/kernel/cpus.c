// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: programs see several CPUs, so that they start as many threads as on a real machine.
 *
 * Linux itself has one. An affinity is remembered and inherited, and decides what getcpu() returns, but not who runs.
 */

#include <linux/cpu.h>
#include <linux/device.h>
#include <linux/moduleparam.h>
#include <linux/seq_file.h>
#include "chaos_machine.h"

/* From 1 to 64. */
int chaos_cpus = 1;
module_param_named(count, chaos_cpus, int, 0444);

static unsigned long affinity(struct task_struct *task)
{
	return GENMASK(chaos_cpus - 1, 0) & ~chaos_thread(task)->excluded;
}

static long get_affinity(struct task_struct *task, unsigned int size, unsigned long __user *to)
{
	if (!size || size % sizeof(*to))
		return -EINVAL;
	return put_user(affinity(task), to) ?: (long)sizeof(*to);
}

static long set_affinity(struct thread *thread, unsigned int size, const void __user *from)
{
	unsigned long mask = 0;

	if (copy_from_user(&mask, from, min(size, sizeof(mask))))
		return -EFAULT;
	if (!(mask & GENMASK(chaos_cpus - 1, 0)))
		return -EINVAL;
	thread->excluded = ~mask;
	return 0;
}

static long get_cpu_and_node(u32 __user *cpu, u32 __user *node)
{
	unsigned long mask = affinity(current);
	u32 number = fns(mask, current->pid % hweight_long(mask));

	return (cpu && put_user(number, cpu)) || (node && put_user(0, node)) ? -EFAULT : 0;
}

/* Returns whether it has executed the system call. */
bool chaos_emulate_cpus(struct uml_pt_regs *regs)
{
	unsigned long first = UPT_SYSCALL_ARG1(regs), second = UPT_SYSCALL_ARG2(regs);
	void __user *mask = (void __user *)UPT_SYSCALL_ARG3(regs);
	long call = UPT_SYSCALL_NR(regs);
	struct task_struct *task;

	if (call == __NR_getcpu) {
		UPT_AX(regs) = get_cpu_and_node((void __user *)first, (void __user *)second);
		return true;
	}
	if (call != __NR_sched_getaffinity && call != __NR_sched_setaffinity)
		return false;
	scoped_guard(rcu)
		task = (pid_t)first ? find_task_by_vpid(first) : current;
	if (!task)
		UPT_AX(regs) = -ESRCH;
	else if (call == __NR_sched_getaffinity)
		UPT_AX(regs) = get_affinity(task, second, mask);
	else
		UPT_AX(regs) = set_affinity(chaos_thread(task), second, mask);
	return true;
}

/* /proc/PID/status */
void chaos_show_affinity(struct seq_file *file, struct task_struct *task)
{
	unsigned long mask = affinity(task);

	seq_printf(file, "Cpus_allowed:\t%*pb\nCpus_allowed_list:\t%*pbl\n", chaos_cpus, &mask, chaos_cpus, &mask);
}

/* /sys/devices/system/cpu/cpuN/topology. Like the first, each CPU is a package with one core. */
static ssize_t show_topology(struct device *cpu, struct device_attribute *file, char *to)
{
	unsigned long mask = BIT(cpu->id);

	if (strstr(file->attr.name, "_id") || strstr(file->attr.name, "_list"))
		return sysfs_emit(to, "%u\n", cpu->id);
	return sysfs_emit(to, "%*pb\n", chaos_cpus, &mask);
}

#define TOPOLOGY(name) (&(struct device_attribute)__ATTR(name, 0444, show_topology, NULL).attr)

static struct attribute *topology_files[] = {
	TOPOLOGY(core_id), TOPOLOGY(physical_package_id), TOPOLOGY(core_cpus), TOPOLOGY(core_cpus_list),
	TOPOLOGY(core_siblings), TOPOLOGY(core_siblings_list), TOPOLOGY(package_cpus), TOPOLOGY(package_cpus_list),
	TOPOLOGY(thread_siblings), TOPOLOGY(thread_siblings_list), NULL,
};
static const struct attribute_group topology_group = { .name = "topology", .attrs = topology_files };
__ATTRIBUTE_GROUPS(topology);

static int __init add_cpus(void)
{
	struct device *cpu;
	int i;

	for (i = 1; i < chaos_cpus; i++) {
		cpu = cpu_device_create(bus_get_dev_root(&cpu_subsys), NULL, topology_groups, "cpu%d", i);
		if (IS_ERR(cpu))
			return PTR_ERR(cpu);
		cpu->id = i;
	}
	return 0;
}
late_initcall(add_cpus);
