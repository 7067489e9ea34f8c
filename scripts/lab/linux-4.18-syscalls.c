/* Runs a command with the system calls of Linux 4.18 (RHEL 8): `linux-4.18-syscalls COMMAND...`. scripts/lab/kernel uses it for LVS_LAB_KERNEL=4.18.
 *
 * A seccomp filter makes newer system calls fail with ENOSYS and newer socket options with ENOPROTOOPT, for the command
 * and its children. No other difference between the kernels is emulated. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Calls since Linux 5.1 have the same number on every architecture; this is the first. */
#define FIRST_NEW_CALL 424
/* SO_BINDTOIFINDEX, of Linux 5.1, and all that came after it. */
#define FIRST_NEW_OPTION 62
/* IPV6_MULTICAST_ALL, of Linux 4.20. */
#define NEW_IPV6_OPTION 29

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
/* Conditional jumps: skip the given number of instructions depending on the loaded value. */
#define TEST(how, number, skip, skip_else) BPF_JUMP(BPF_JMP | how | BPF_K, number, skip, skip_else)
#define RETURN(what) BPF_STMT(BPF_RET | BPF_K, what)

static struct sock_filter filter[] = {
    LOAD(nr),
    TEST(BPF_JGE, FIRST_NEW_CALL, 0, 1),
    RETURN(SECCOMP_RET_ERRNO | ENOSYS),
    TEST(BPF_JEQ, __NR_setsockopt, 2, 0),
    TEST(BPF_JEQ, __NR_getsockopt, 1, 0),
    RETURN(SECCOMP_RET_ALLOW),
    LOAD(args[1]), /* the level; both supported architectures are little-endian */
    TEST(BPF_JEQ, SOL_SOCKET, 0, 2),
    LOAD(args[2]),
    TEST(BPF_JGE, FIRST_NEW_OPTION, 3, 4),
    TEST(BPF_JEQ, IPPROTO_IPV6, 0, 3),
    LOAD(args[2]),
    TEST(BPF_JEQ, NEW_IPV6_OPTION, 0, 1),
    RETURN(SECCOMP_RET_ERRNO | ENOPROTOOPT),
    RETURN(SECCOMP_RET_ALLOW),
};

int main(int argc, char **argv) {
    struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
    if (argc < 2) {
        fputs("linux-4.18-syscalls: COMMAND...\n", stderr);
        return 2;
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0) {
        perror("linux-4.18-syscalls: seccomp");
        return 125;
    }
    execvp(argv[1], argv + 1);
    perror(argv[1]);
    return 127;
}
