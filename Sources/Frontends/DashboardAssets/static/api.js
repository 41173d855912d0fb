// Requests to the HTTP API of the node that serves the page. Every request has a timeout.

/** The node's error, or a failure to reach the node (code "unreachable" or "timed_out", status 0). */
export class ApiError extends Error {
  constructor(code, cause, hint = "", status = 0) {
    const text = hint ? `${cause}; ${hint}` : cause;
    super(`${text.charAt(0).toUpperCase()}${text.slice(1)}.`);
    this.code = code;
    this.status = status;
  }

  /** From the body of an error response. */
  static parse(status, text) {
    try {
      const { code, cause, hint } = JSON.parse(text).error;
      return new ApiError(code, cause, hint, status);
    } catch {
      return new ApiError("io_error", `the node returned status ${status}`, "", status);
    }
  }
}

/** The node accepts the login cookie for a change only with this header, which another site cannot send. */
export const CSRF_HEADERS = { "atoll-csrf": "1" };

/** Time for the node's own timeout error, which names the cause, to arrive. */
const SLACK_MS = 2500;

/**
 * Sends a request, and resolves to its JSON (null without a body) or, with `bytes`, to a Uint8Array.
 * @param {string} method
 * @param {string} path Below /v1, percent-encoded.
 * @param {{query?: object, json?: object, body?: BodyInit, headers?: object, timeoutMs?: number, signal?: AbortSignal,
 *     keepalive?: boolean, bytes?: boolean}} options Null and undefined values of `query` are omitted.
 */
export async function api(method, path, { query, json, body, headers, timeoutMs = 6000, signal, keepalive, bytes } = {}) {
  const timeout = AbortSignal.timeout(timeoutMs + SLACK_MS);
  let response, content;
  try {
    response = await fetch(apiUrl(path, query), {
      method,
      keepalive,
      body: json ? JSON.stringify(json) : body,
      headers: { ...CSRF_HEADERS, "atoll-timeout-ms": timeoutMs, ...(json && { "content-type": "application/json" }), ...headers },
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    content = new Uint8Array(await response.arrayBuffer());
  } catch (error) {
    if (signal?.aborted) throw error;
    const hint = method === "GET" ? "" : "the outcome is unknown, so check before you retry";
    if (timeout.aborted) throw new ApiError("timed_out", "the node did not respond in time", hint);
    throw new ApiError("unreachable", "the node that serves this page is unreachable", hint);
  }
  if (response.ok && bytes) return content;
  const text = new TextDecoder().decode(content);
  if (response.ok) return text ? JSON.parse(text) : null;
  // The login has ended. The node serves the login form in place of this page.
  if (response.status === 401 && path === "/login" && method === "GET") location.reload();
  throw ApiError.parse(response.status, text);
}

/** The URL of a route. Unlike URLSearchParams, this encodes a space as %20: the API reads "+" literally. */
export function apiUrl(path, query = {}) {
  const pairs = Object.entries(query).filter(([, value]) => value != null);
  const search = pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");
  return `/v1${path}${search && "?"}${search}`;
}
