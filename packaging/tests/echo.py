#!/usr/bin/env python3
"""A TCP echo server, and a client that keeps busy and idle connections to it, for packaging/tests/drop-in/connections.

  echo.py serve ADDRESS PORT
  echo.py hold ADDRESS PORT     for each line of input: tests all connections, opens more, and prints how many were lost
"""
import asyncio
import sys

NEW_CONNECTIONS = 5  # of each kind, for each line of input
BUSY_INTERVAL_SECONDS = 0.2
# Retransmissions back off, so a connection that survives may take long to answer. A lost one is reset.
TIMEOUT_SECONDS = 60


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(1024):
        writer.write(data)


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
            try:
                self.writer.write(b"x")
                await asyncio.wait_for(self.reader.readexactly(1), TIMEOUT_SECONDS)
            except (OSError, EOFError, asyncio.TimeoutError):
                self.is_lost = True


async def hold(address: str, port: int) -> None:
    held: list[Connection] = []
    while await asyncio.to_thread(sys.stdin.readline):
        for is_busy in [True, False] * NEW_CONNECTIONS:
            held.append(Connection(*await asyncio.open_connection(address, port), is_busy))
        await asyncio.gather(*(connection.exchange() for connection in held))
        lost = [connection for connection in held if connection.is_lost]
        busy = sum(connection.traffic is not None for connection in lost)
        print(f"{len(lost)} lost ({busy} busy) of {len(held) - 2 * NEW_CONNECTIONS}", flush=True)
        held = [connection for connection in held if not connection.is_lost]


async def serve(address: str, port: int) -> None:
    await (await asyncio.start_server(echo, address, port)).serve_forever()


if __name__ == "__main__":
    asyncio.run({"serve": serve, "hold": hold}[sys.argv[1]](sys.argv[2], int(sys.argv[3])))
