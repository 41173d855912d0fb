// The probe: an app that owns one ephemeral file system of each kind, and the loops that measure them.
import { api } from "./api.js";

export const KINDS = ["volume", "nfs"];
export const ROUND_MS = 1000;

const PROBE_TIMEOUT_MS = 3000;
const SETUP_TIMEOUT_MS = 10000;
const HEARTBEAT_MS = 5000;
const RETRY_MS = 2000;
/** A fault can keep a region from ever succeeding, so the warm-up has a limit. */
const WARM_UP_MS = 8000;
const APP = { name: "dashboard-probe", description: "Measures latency and availability while Side by side is open", lease_s: 20 };

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
/** Not crypto.randomUUID, which needs HTTPS or localhost. */
const idempotencyKey = () => ({ "idempotency-key": crypto.getRandomValues(new Uint32Array(4)).join("-") });
const isGone = (error) => error.status === 404 || error.status === 410;

/** One app, from its creation to `stop`. */
export class Probe {
  #options;
  #app;
  #volume;
  #abort = new AbortController();

  /**
   * @param {{environment: string, region: string, onRound: (kind, round) => void, onProblem: (kind, text) => void,
   *     onLeader: (node: number | null) => void, onLost: () => void}} options A round is {start, end, samples}.
   *     `onLost` reports that the app expired or was stopped elsewhere. No callback runs after `stop`.
   */
  constructor(options) {
    this.#options = options;
    this.#run();
  }

  /** Stops the app, which deletes its file systems. If the request fails, the lease expires. */
  stop() {
    this.#abort.abort();
    const request = { json: { finished: true }, keepalive: true, timeoutMs: 30000 };
    if (this.#app) api("POST", `/apps/${this.#app.id}/stop`, request).catch(() => {});
    this.#app = null;
  }

  get #isStopped() {
    return this.#abort.signal.aborted;
  }

  async #run() {
    const request = { json: { ...APP, environment: this.#options.environment }, headers: idempotencyKey(), timeoutMs: SETUP_TIMEOUT_MS };
    while (!this.#app && !this.#isStopped) {
      try {
        // `stop` does not abort this request: it needs the id in the response.
        this.#app = await api("POST", "/apps", request);
      } catch (error) {
        if (!this.#isStopped) KINDS.forEach((kind) => this.#options.onProblem(kind, `Cannot start the probe. ${error.message}`));
        await sleep(RETRY_MS);
      }
    }
    if (this.#isStopped) return this.stop();
    KINDS.forEach((kind) => this.#measure(kind));
    this.#repeat(HEARTBEAT_MS, () => this.#heartbeat());
    this.#repeat(ROUND_MS, () => this.#findLeader());
  }

  /** Runs `step` at most once in `periodMs`, and never twice at a time. */
  async #repeat(periodMs, step, onError = () => {}) {
    while (!this.#isStopped) {
      const period = sleep(periodMs);
      try {
        await step();
      } catch (error) {
        if (this.#isStopped) return;
        onError(error);
        await sleep(RETRY_MS);
      }
      await period;
    }
  }

  async #request(method, path, options) {
    const result = await api(method, path, { timeoutMs: SETUP_TIMEOUT_MS, ...options, signal: this.#abort.signal });
    this.#abort.signal.throwIfAborted();
    return result;
  }

  async #heartbeat() {
    try {
      await this.#request("POST", `/apps/${this.#app.id}/heartbeat`, { json: {}, timeoutMs: HEARTBEAT_MS });
    } catch (error) {
      if (this.#isStopped || !(isGone(error) || error.status === 409)) throw error;
      this.#options.onLost();
    }
  }

  async #findLeader() {
    if (!this.#volume) return;
    const usage = await this.#request("GET", "/usage", { query: { ids: this.#volume }, timeoutMs: PROBE_TIMEOUT_MS }).catch(() => null);
    if (!this.#isStopped) this.#options.onLeader(usage?.filesystems[0]?.leader ?? null);
  }

  /** Each kind has its own loop, so one that is unavailable does not delay the other. */
  #measure(kind) {
    const { environment, region, onRound, onProblem } = this.#options;
    const json = { kind, environment, region, mode: "ephemeral", owner: this.#app.id };
    let headers = idempotencyKey();
    let id, warmUpEnd;

    const step = async () => {
      id ??= (await this.#request("POST", "/filesystems", { json, headers })).id;
      if (kind === "volume") this.#volume = id;
      if (warmUpEnd == null) {
        const body = crypto.getRandomValues(new Uint8Array(1024));
        await this.#request("PUT", `/filesystems/${id}/files/sample`, { query: { force: true }, body });
        warmUpEnd = performance.now() + WARM_UP_MS;
      }
      const start = performance.now();
      const { samples } = await this.#request("POST", "/probe", { json: { filesystem: id }, timeoutMs: PROBE_TIMEOUT_MS });
      if (start >= warmUpEnd) onRound(kind, { start, end: performance.now(), samples });
      else if (samples.every(({ node, read, write }) => node == null || !(read.error || write.error))) warmUpEnd = 0;
    };

    this.#repeat(ROUND_MS, step, (error) => {
      onProblem(kind, `${warmUpEnd == null ? `Cannot create it in ${region}` : "No measurement"}. ${error.message}`);
      if (isGone(error)) [id, warmUpEnd, headers] = [null, null, idempotencyKey()];
    });
  }
}
