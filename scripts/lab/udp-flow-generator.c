/* Sends UDP packets of many flows to 192.0.2.1:53 and prints the microseconds per packet.
 *
 *   packets INTERFACE FLOWS COUNT
 *
 * FLOWS packets touch every flow once, in a scattered order. On a veth pair the kernel forwards each packet before the
 * system call returns, and batches keep the cost of the calls out of the result. */
#define _GNU_SOURCE
#include <linux/if_packet.h>
#include <net/if.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { BATCH = 250, FRAME = 42, PRIME = 1000003 };

static void build(uint8_t *frame, uint32_t flow) {
  static const uint8_t template[FRAME] = {
      2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 1, 8, 0,                            /* Ethernet */
      0x45, 0, 0, 28, 0, 0, 0, 0, 64, 17, 0, 0, 198, 18, 0, 0, 192, 0, 2, 1, /* IPv4 */
      0, 0, 0, 53, 0, 8, 0, 0};                                            /* UDP */
  uint32_t port = 1024 + flow / 65536 * 257 + flow % 251, sum = 0;
  memcpy(frame, template, FRAME);
  frame[28] = flow >> 8, frame[29] = flow, frame[34] = port >> 8, frame[35] = port;
  for (int i = 14; i < 34; i += 2) sum += frame[i] << 8 | frame[i + 1];
  while (sum >> 16) sum = (sum & 0xffff) + (sum >> 16);
  frame[24] = ~sum >> 8, frame[25] = ~sum;
}

int main(int argc, char **argv) {
  static uint8_t frames[BATCH][FRAME];
  static struct iovec vectors[BATCH];
  static struct mmsghdr messages[BATCH];
  if (argc != 4) return fputs("usage: packets INTERFACE FLOWS COUNT\n", stderr), 2;
  uint64_t flows = atol(argv[2]), count = atol(argv[3]), sent = 0;
  struct sockaddr_ll link = {.sll_family = AF_PACKET, .sll_ifindex = if_nametoindex(argv[1])};
  int fd = socket(AF_PACKET, SOCK_RAW, 0);
  if (fd < 0 || bind(fd, (struct sockaddr *)&link, sizeof link)) return perror(argv[1]), 1;
  struct timespec start, end;
  clock_gettime(CLOCK_MONOTONIC, &start);
  while (sent < count) {
    for (int i = 0; i < BATCH; i++) {
      build(frames[i], (sent + i) * PRIME % flows);
      vectors[i] = (struct iovec){frames[i], FRAME};
      messages[i].msg_hdr = (struct msghdr){.msg_iov = &vectors[i], .msg_iovlen = 1};
    }
    int done = sendmmsg(fd, messages, BATCH, 0);
    if (done < 0) return perror("sendmmsg"), 1;
    sent += done;
  }
  clock_gettime(CLOCK_MONOTONIC, &end);
  printf("%.2f\n", ((end.tv_sec - start.tv_sec) * 1e6 + (end.tv_nsec - start.tv_nsec) / 1e3) / sent);
}
