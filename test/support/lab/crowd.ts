/** `crowd.js ADDRESS PORT COUNT HEX`: keeps connections open that have sent these bytes, and replaces those that end. */
import { connect } from 'node:net';

const [host = '', port, count, hello = ''] = process.argv.slice(2);

function stay(): void {
  connect(Number(port), host)
    .on('error', () => undefined)
    .on('close', () => setTimeout(stay, 1000))
    .resume()
    .write(Buffer.from(hello, 'hex'));
}

for (let n = 0; n < Number(count); n++) setTimeout(stay, 10 * n);
