"""A WebSocket server by the `websockets` library, with a few ways to behave, by path:

/echo     says everything again
/feed     waits for a message, then says it in three parts, 200,000 letters, bytes, and closes
/silent   says nothing for a while, and then "awake"; it counts pings by itself
/rude     ends the connection without a close frame
/no       opens no WebSocket (403)

Prints the port that it listens on. With a certificate and its key it speaks TLS.
"""

import asyncio
import http
import ssl
import sys

import websockets


async def serve(socket):
    if socket.path == "/echo":
        async for message in socket:
            await socket.send(message)
    elif socket.path == "/feed":
        message = await socket.recv()
        await (await socket.ping(b"are you there"))
        await socket.send([message[:1], message[1:2], message[2:]])
        await socket.send("x" * 200_000)
        await socket.send(b"\x00\x01\xff")
        await socket.close(1001, "that was all")
    elif socket.path == "/silent":
        await asyncio.sleep(12)
        await socket.send("awake")
    elif socket.path == "/rude":
        await socket.send("last words")
        socket.transport.abort()


async def decide(path, _headers):
    return (http.HTTPStatus.FORBIDDEN, [], b"no") if path == "/no" else None


async def main():
    context = None
    if len(sys.argv) > 2:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[1], sys.argv[2])
    server = await websockets.serve(
        serve, "127.0.0.1", 0, ssl=context, process_request=decide, ping_interval=None
    )
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.Future()


asyncio.run(main())
