// TinyBase's WebSocket server. It only passes messages on, because each client keeps its own copy of the data.
import { createWsServer } from 'tinybase/synchronizers/synchronizer-ws-server';
import { WebSocketServer } from 'ws';

createWsServer(new WebSocketServer({ port: 8048 }), undefined, console.error);
