/* Preloaded into keepalived on kernels without IPVS. It acknowledges the checkers' IPVS requests without sending them,
 * so that the health checks can be benchmarked on any kernel. */

enum { FINISH = 1, ACK = 4 }; /* libnl's enum nl_cb_type */

typedef int callback(void *message, void *argument);

static struct { callback *call; void *argument; } callbacks[ACK + 1];

int genl_ctrl_resolve(void *socket, const char *family) {
    (void)socket, (void)family;
    return 42; /* an arbitrary family ID */
}

int nl_socket_modify_cb(void *socket, unsigned type, int kind, callback *call, void *argument) {
    (void)socket, (void)kind;
    if (type <= ACK) {
        callbacks[type].call = call;
        callbacks[type].argument = argument;
    }
    return 0;
}

int nl_send_auto(void *socket, void *message) {
    (void)socket, (void)message;
    return 1;
}

int nl_recvmsgs_default(void *socket) {
    (void)socket;
    if (callbacks[ACK].call) callbacks[ACK].call(0, callbacks[ACK].argument);
    if (callbacks[FINISH].call) callbacks[FINISH].call(0, callbacks[FINISH].argument);
    return 0;
}
