// A round-robin HTTP proxy on loopback: node balance.mjs PORT...
// It prints its URL, then sends each request to the next of the ports.
import http from 'node:http';

const ports = process.argv.slice(2).map(Number);
let next = 0;

const server = http.createServer({ maxHeaderSize: 1 << 20 }, (request, response) => {
  const headers = [...request.rawHeaders, 'X-Forwarded-For', request.socket.remoteAddress];
  const port = ports[next++ % ports.length];
  const upstream = http.request({ host: '127.0.0.1', port, method: request.method, path: request.url, headers, agent: false }, (answer) => {
    response.writeHead(answer.statusCode, answer.rawHeaders).flushHeaders();
    answer.on('error', () => response.destroy()).pipe(response);
  });
  upstream.on('error', () => response.headersSent || response.writeHead(502).end());
  upstream.on('close', () => request.resume());
  response.on('close', () => upstream.destroy());
  request.pipe(upstream);
});
server.keepAliveTimeout = 0; // closing an idle connection would race with its next request
server.listen(0, '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`));
