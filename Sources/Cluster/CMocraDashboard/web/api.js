// The client for the node's HTTP API. The API key is held in memory only.

let apiKey = '';

/** A response with an error status. */
class APIError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @type {(error: unknown) => boolean} */
export const isKeyRejected = error => error instanceof APIError && [401, 403].includes(error.status);

/** @type {(key: string) => void} */
export function setKey(key) {
  apiKey = key;
}

/** @type {(path: string, options?: RequestInit) => Promise<Response>} */
export async function request(path, options = {}) {
  const headers = new Headers();
  if (apiKey) headers.set('authorization', `Bearer ${apiKey}`);
  if (options.body) headers.set('content-type', 'application/json');
  const response = await fetch(path, { ...options, headers });
  if (response.ok) return response;
  // A reverse proxy's error page is not JSON.
  const { error = { message: `HTTP ${response.status}` } } = await response.json().catch(() => ({}));
  throw new APIError(response.status, error.hint ? `${error.message}: ${error.hint}` : error.message);
}

/** @type {<T>(path: string) => Promise<T>} */
export const get = async path => (await request(path)).json();

/** @type {(path: string, body?: object) => Promise<Response>} */
export const post = (path, body) => request(path, { method: 'POST', body: JSON.stringify(body) });

/**
 * Reads server-sent events until the stream ends. EventSource cannot send an Authorization header.
 * @type {(response: Response, onEvent: (name: string, data: string) => void) => Promise<void>}
 */
export async function readEvents(response, onEvent) {
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let pending = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const events = (pending + chunk.value).split('\n\n');
    pending = events.pop() || '';
    for (const event of events) {
      const match = /^event: (\w+)\ndata: (.*)$/s.exec(event);
      if (match) onEvent(match[1], match[2]);
    }
  }
}
