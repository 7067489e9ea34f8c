"""Traffic for scripts/bench.d/sync: an echo server, its clients, and closed connections to fill a table."""

import os
import select
import socket
import struct
import sys
import time

VIP, SERVER, CLIENT = "192.0.2.10", "192.0.2.4", "192.0.2.1"
CONNECTIONS = 200


def serve() -> None:
    listener = socket.create_server(("", 80), backlog=1024)
    poll, clients = select.epoll(), {}
    poll.register(listener, select.EPOLLIN)
    while True:
        for fd, _ in poll.poll():
            if fd == listener.fileno():
                client = listener.accept()[0]
                clients[client.fileno()] = client
                poll.register(client, select.EPOLLIN)
            elif not echo(clients[fd]):
                clients.pop(fd).close()


def echo(client: socket.socket) -> bool:
    try:
        return client.send(client.recv(64)) > 0
    except OSError:
        return False


def answering(connections: list[socket.socket]) -> list[socket.socket]:
    """Sends a request on each connection, and returns those that are answered."""
    poll, waiting, alive = select.epoll(), {}, []
    for connection in connections:
        try:
            connection.send(b"x")
        except OSError:
            continue
        waiting[connection.fileno()] = connection
        poll.register(connection, select.EPOLLIN)
    while waiting and (events := poll.poll(20)):
        for fd, flags in events:
            poll.unregister(fd)
            connection = waiting.pop(fd)
            if flags == select.EPOLLIN and connection.recv(64):
                alive.append(connection)
    return alive


def connect(count: int) -> list[socket.socket]:
    return [socket.create_connection((VIP, 80), 20) for _ in range(count)]


def hold() -> None:
    """Keeps busy and idle connections until the file `done` exists. Once `begun` does, each round opens one more."""
    busy, idle, new = answering(connect(CONNECTIONS)), answering(connect(CONNECTIONS)), []
    open("ready", "w").close()
    while not os.path.exists("done"):
        busy = answering(busy)
        new += connect(int(os.path.exists("begun")))
        time.sleep(2)
    kept = [len(answering(connections)) for connections in (busy, idle, new)]
    print(f"keeps {kept[0]} busy and {kept[1]} idle of {CONNECTIONS} each, and {kept[2]} of {len(new)} new")


def fill(count: int) -> None:
    """Sends entries in FIN_WAIT to a sync receiver on port 9000. Every twentieth expires within two minutes."""
    sender = socket.socket(type=socket.SOCK_DGRAM)
    sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(CLIENT))
    addresses = socket.inet_aton(VIP) + socket.inet_aton(SERVER)

    def record(n: int) -> bytes:
        timeout = 3600 if n % 20 else 20 + n // 20 % 100
        fields = (0, 6, 36, 0x103, 4, 1024 + n % 50000, 80, 80, 0, timeout, 0xC6120000 + n // 7)
        return struct.pack("!BBHIHHHHIII", *fields) + addresses

    for first in range(0, count, 40):
        records = b"".join(map(record, range(first, first + 40)))
        sender.sendto(struct.pack("!BBHBBH", 0, 0, 8 + len(records), 40, 1, 0) + records, ("224.0.0.81", 9000))
        if first % 800 == 0:
            time.sleep(0.01)


if sys.argv[1] == "fill":
    fill(int(sys.argv[2]))
else:
    {"serve": serve, "hold": hold}[sys.argv[1]]()
