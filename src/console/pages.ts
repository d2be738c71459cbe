/** The files of the page and of the manual. They are read once, so no path of a request reaches the disk. */
import { readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';

const types: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.ico': 'image/x-icon',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
  '.webmanifest': 'application/manifest+json',
  '.woff2': 'font/woff2',
};

/** Extensions of compressed copies, best first, and the name of each encoding. */
const encodings = [
  ['.br', 'br'],
  ['.gz', 'gzip'],
] as const;

/** The build puts a hash of the content into these names, so what they contain never changes. */
const hashed = /-[A-Z0-9]{8}\.\w+$/;

export interface Page {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

export class Pages {
  readonly #files = new Map<string, Buffer>();
  readonly #manualFolder: string | undefined;
  #manual: Pages | undefined;

  /**
   * Reads a folder. If it does not exist, there are no pages. The manual is served below `/manual/`, and takes memory
   * only once somebody has asked for it.
   */
  constructor(folder: string, manualFolder?: string) {
    this.#manualFolder = manualFolder;
    let entries: readonly string[] = [];
    try {
      entries = readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => join(entry.parentPath, entry.name).slice(folder.length + 1));
    } catch {
      // The API works without pages.
    }
    for (const name of entries) this.#files.set(name, readFileSync(join(folder, name)));
  }

  /** Returns the page for a path such as `/app.js`, in an encoding that the browser accepts, or null. */
  find(path: string, acceptEncoding: string): Page | null {
    if (this.#manualFolder !== undefined && path.startsWith('/manual/')) {
      this.#manual ??= new Pages(this.#manualFolder);
      return this.#manual.find(path.slice('/manual'.length), acceptEncoding);
    }
    const name = path.slice(1) + (path.endsWith('/') ? 'index.html' : '');
    const plain = this.#files.get(name);
    const type = types[extname(name)];
    if (plain === undefined || type === undefined) return null;
    const headers = {
      'content-type': type,
      'cache-control': hashed.test(name) ? 'public, max-age=31536000, immutable' : 'no-store',
      vary: 'accept-encoding',
    };
    for (const [ending, encoding] of encodings) {
      const body = this.#files.get(name + ending);
      if (body !== undefined && accepts(acceptEncoding, encoding)) {
        return { headers: { ...headers, 'content-encoding': encoding }, body };
      }
    }
    return { headers, body: plain };
  }
}

/** Returns whether an `Accept-Encoding` header names an encoding, other than to refuse it. */
function accepts(header: string, encoding: string): boolean {
  return header.split(',').some((part) => {
    const [name = '', quality = ''] = part.split(';').map((text) => text.trim());
    return name === encoding && !/^q=0(\.0*)?$/.test(quality);
  });
}
