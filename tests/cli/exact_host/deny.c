/*
 * Executes a command with one system call denied. Docker's default profile denies personality(ADDR_NO_RANDOMIZE). With
 * $DENY_KILLS the call kills its process, as under a filter of systemd.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int count, char **words) {
    int call = !strcmp(words[1], "personality") ? SYS_personality
             : !strcmp(words[1], "madvise")     ? SYS_madvise
             : !strcmp(words[1], "pkey_alloc")  ? SYS_pkey_alloc
                                                : SYS_close_range;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, getenv("DENY_KILLS") ? SECCOMP_RET_KILL_PROCESS : SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    if (!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) && !prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, rules}))
        execvp(words[2], words + 2);
    return 127;
}
