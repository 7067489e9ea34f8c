#!/usr/bin/env python3
"""A TCP echo server, and clients for it. On port 443, the clients send HTTPS requests instead.

  echo.py serve ADDRESS PORT
  echo.py hold ADDRESS PORT     for each line of input: tests all connections, opens more, and prints how many were lost
  echo.py request ADDRESS 443   keeps making new connections, and prints the header X-Server of each response, or "failed"
  echo.py request ADDRESS 443 FIRST_PORT      the same with consecutive source ports, so that none is used twice
  echo.py serve-ticks ADDRESS PORT            sends a byte at intervals to each client
  echo.py count-ticks ADDRESS PORT            connects once; for each line of input, prints how many connections get no more bytes
  echo.py serve-udp ADDRESS PORT
  echo.py ask-udp ADDRESS PORT  fails unless a datagram is echoed
"""
import asyncio
import itertools
import re
import socket
import ssl
import sys

NEW_CONNECTIONS = 5  # of each kind, for each line of input
BUSY_INTERVAL_SECONDS = 0.2
# Retransmissions back off, so a connection that survives may take long to answer. A lost one is reset.
TIMEOUT_SECONDS = 60
REQUEST_TIMEOUT_SECONDS = 2
TICK_INTERVAL_SECONDS = 2
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(1024):
        writer.write(data)


async def connect(address: str, port: int, source_port: int = 0) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    source = ("0.0.0.0", source_port) if source_port else None
    return await asyncio.open_connection(address, port, ssl=TLS if port == 443 else None, local_addr=source)


async def ask(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bytes:
    if writer.get_extra_info("sslcontext") is None:
        writer.write(b"x")
        return await reader.readexactly(1)
    writer.write(b"HEAD / HTTP/1.1\r\nHost: example\r\n\r\n")
    return await reader.readuntil(b"\r\n\r\n")


class Connection:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, is_busy: bool) -> None:
        self.reader, self.writer, self.is_lost = reader, writer, False
        self.turn = asyncio.Lock()
        self.traffic = asyncio.create_task(self.keep_busy()) if is_busy else None

    async def keep_busy(self) -> None:
        while not self.is_lost:
            await self.exchange()
            await asyncio.sleep(BUSY_INTERVAL_SECONDS)

    async def exchange(self) -> None:
        async with self.turn:
            if self.is_lost:
                return
            try:
                await asyncio.wait_for(ask(self.reader, self.writer), TIMEOUT_SECONDS)
            except (OSError, EOFError, asyncio.TimeoutError):
                self.is_lost = True


async def hold(address: str, port: int) -> None:
    held: list[Connection] = []
    while await asyncio.to_thread(sys.stdin.readline):
        for is_busy in [True, False] * NEW_CONNECTIONS:
            held.append(Connection(*await connect(address, port), is_busy))
        await asyncio.gather(*(connection.exchange() for connection in held))
        lost = [connection for connection in held if connection.is_lost]
        busy = sum(connection.traffic is not None for connection in lost)
        print(f"{len(lost)} lost ({busy} busy) of {len(held) - 2 * NEW_CONNECTIONS}", flush=True)
        held = [connection for connection in held if not connection.is_lost]


async def server_name(address: str, port: int, source_port: int) -> str:
    reader, writer = await connect(address, port, source_port)
    try:
        header = re.search(r"^HTTP/1.1 200 .*X-Server: (\w+)", (await ask(reader, writer)).decode(), re.DOTALL)
        return header[1] if header else "failed with an HTTP error"
    finally:
        writer.close()


async def request(address: str, port: int, first_port: int = 0) -> None:
    for source_port in itertools.count(first_port) if first_port else itertools.repeat(0):
        try:
            result = await asyncio.wait_for(server_name(address, port, source_port), REQUEST_TIMEOUT_SECONDS)
        except (OSError, EOFError, asyncio.TimeoutError) as error:
            result = f"failed with {error!r}"
        print(address, result, flush=True)
        await asyncio.sleep(BUSY_INTERVAL_SECONDS)


async def serve(address: str, port: int) -> None:
    await (await asyncio.start_server(echo, address, port)).serve_forever()


async def tick(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while not writer.is_closing():
        writer.write(b"x")
        await asyncio.sleep(TICK_INTERVAL_SECONDS)


async def serve_ticks(address: str, port: int) -> None:
    await (await asyncio.start_server(tick, address, port)).serve_forever()


async def is_ticking(reader: asyncio.StreamReader) -> bool:
    try:
        # The first read returns what has arrived earlier.
        return all([await asyncio.wait_for(reader.read(65536), TIMEOUT_SECONDS) for _ in range(3)])
    except (OSError, asyncio.TimeoutError):
        return False


async def count_ticks(address: str, port: int) -> None:
    held = [await connect(address, port) for _ in range(2 * NEW_CONNECTIONS)]
    while await asyncio.to_thread(sys.stdin.readline):
        results = await asyncio.gather(*(is_ticking(reader) for reader, _ in held))
        print(f"{results.count(False)} lost of {len(held)}", flush=True)


def udp_socket(address: str) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)


async def serve_udp(address: str, port: int) -> None:
    server = udp_socket(address)
    server.bind((address, port))
    while True:
        server.sendto(*server.recvfrom(1024))


async def ask_udp(address: str, port: int) -> None:
    client = udp_socket(address)
    client.settimeout(REQUEST_TIMEOUT_SECONDS)
    client.connect((address, port))
    client.send(b"x")
    client.recv(1)


if __name__ == "__main__":
    COMMANDS = {
        "serve": serve,
        "hold": hold,
        "request": request,
        "serve-ticks": serve_ticks,
        "count-ticks": count_ticks,
        "serve-udp": serve_udp,
        "ask-udp": ask_udp,
    }
    asyncio.run(COMMANDS[sys.argv[1]](sys.argv[2], *map(int, sys.argv[3:])))
