/* Short exchanges as fast as the kernel takes them: each is a new TCP connection or a UDP query from a new port.
 *
 *   exchanges serve FIRST-PORT PORTS                             echoes until it is ended
 *   exchanges tcp|udp ADDRESS FIRST-PORT PORTS BYTES SECONDS     prints the numbers of answered and of failed exchanges
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { CLIENTS = 8, EVENTS = 64 };
enum role { LISTENER, DATAGRAMS, STREAM };
static const double PATIENCE_S = 0.9; /* Less than TCP waits before it repeats a SYN. */
static char buffer[65536];
static int poller;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void watch(int fd, int events, unsigned note) {
    struct epoll_event event = {events, {.u64 = (uint64_t)note << 32 | fd}};
    epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event);
}

static void listen_on(int port, int type) {
    int fd = socket(AF_INET, type | SOCK_NONBLOCK, 0), yes = 1;
    struct sockaddr_in own = {AF_INET, htons(port)};
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &yes, sizeof yes);
    setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &yes, sizeof yes);
    if (bind(fd, (void *)&own, sizeof own) || (type == SOCK_STREAM && listen(fd, 1024))) {
        perror("exchanges");
        exit(1);
    }
    watch(fd, EPOLLIN, type == SOCK_STREAM ? LISTENER : DATAGRAMS);
}

static void echo_datagram(int fd) { /* From the address that it was sent to. */
    struct sockaddr_in peer;
    char control[CMSG_SPACE(sizeof(struct in_pktinfo))];
    struct iovec data = {buffer, sizeof buffer};
    struct msghdr message = {&peer, sizeof peer, &data, 1, control, sizeof control};
    ssize_t size = recvmsg(fd, &message, 0);
    data.iov_len = size;
    if (size >= 0) sendmsg(fd, &message, 0);
}

static void serve(int first, int ports) {
    struct epoll_event events[EVENTS];
    for (int port = first; port < first + ports; port++) {
        listen_on(port, SOCK_STREAM);
        listen_on(port, SOCK_DGRAM);
    }
    puts("ready");
    fflush(stdout);
    for (;;)
        for (int left = epoll_wait(poller, events, EVENTS, -1); left-- > 0;) {
            int fd = (int)events[left].data.u64;
            enum role role = events[left].data.u64 >> 32;
            if (role == DATAGRAMS) {
                echo_datagram(fd);
                continue;
            }
            if (role == LISTENER && (fd = accept4(fd, NULL, NULL, SOCK_NONBLOCK)) < 0) continue;
            ssize_t size = recv(fd, buffer, sizeof buffer, 0);
            if (size < 0 && role == LISTENER) {
                watch(fd, EPOLLIN, STREAM);
                continue;
            }
            if (size > 0) send(fd, buffer, size, MSG_NOSIGNAL);
            close(fd);
        }
}

static struct client { int fd, has_sent, is_answered; double began; } clients[CLIENTS];
static struct sockaddr_in server = {AF_INET};
static int type, first, ports, bytes;
static long begun, answered, failed;

static void ask(struct client *client) {
    client->has_sent = send(client->fd, buffer, bytes, MSG_NOSIGNAL) == bytes;
}

static void begin(struct client *client) {
    *client = (struct client){socket(AF_INET, type | SOCK_NONBLOCK, 0), .began = now()};
    struct sockaddr_in own = {AF_INET, htons(32768 + begun / ports * 4099 % 32768)}; /* Each comes once in a round. */
    if (type == SOCK_DGRAM) bind(client->fd, (void *)&own, sizeof own);
    server.sin_port = htons(first + begun++ % ports);
    connect(client->fd, (void *)&server, sizeof server);
    ask(client);
    watch(client->fd, EPOLLIN | EPOLLET | (client->has_sent ? 0 : EPOLLOUT) | EPOLLRDHUP, client - clients);
}

static void end(struct client *client) {
    *(client->is_answered ? &answered : &failed) += 1;
    close(client->fd);
    client->fd = -1;
}

static void go_on(struct client *client, int events) { /* A TCP client waits for the server to close. */
    if (!client->has_sent && !(events & EPOLLERR)) ask(client);
    if (events & EPOLLIN) client->is_answered |= recv(client->fd, buffer, sizeof buffer, 0) == bytes;
    if (events & (EPOLLRDHUP | EPOLLERR) || (type == SOCK_DGRAM && client->is_answered)) end(client);
}

static void load(double seconds) {
    struct epoll_event events[EVENTS];
    double until = now() + seconds;
    for (int each = 0; each < CLIENTS; each++) begin(&clients[each]);
    for (int open = CLIENTS; open;) {
        for (int left = epoll_wait(poller, events, EVENTS, 100); left-- > 0;) go_on(&clients[events[left].data.u64 >> 32], events[left].events);
        double time = now();
        open = 0;
        for (struct client *client = clients; client < clients + CLIENTS; client++) {
            if (client->fd >= 0 && time > client->began + PATIENCE_S) end(client);
            if (client->fd < 0 && time < until) begin(client);
            open += client->fd >= 0;
        }
    }
    printf("%ld %ld\n", answered, failed);
}

int main(int count, char **words) {
    poller = epoll_create1(0);
    if (count == 4) serve(atoi(words[2]), atoi(words[3]));
    if (count != 7 || !inet_aton(words[2], &server.sin_addr)) return 2;
    type = strcmp(words[1], "tcp") ? SOCK_DGRAM : SOCK_STREAM;
    first = atoi(words[3]), ports = atoi(words[4]), bytes = atoi(words[5]);
    begun = getpid() * 7919L;
    load(atof(words[6]));
    return 0;
}
