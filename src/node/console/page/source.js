// Polls the node. Each source has at most one request under way, and fails by itself.

import { codeOf, explain } from "./errors.js";

/** Giving up closes the connection, and the next one leads past a sibling that hangs. */
const TIMEOUT_PER_OVERDUE = 4;
/** Each refusal is an entry in the ACL LOG, and rights seldom change. */
const REFUSED_PAUSE_MS = 60_000;

/** @template T */
export class Source extends EventTarget {
  /**
   * The last reply. It stays while the node is silent, and goes when the node answers an error.
   * @type {T | undefined}
   */
  data;
  /** The last error as a sentence, or empty. */
  error = "";
  errorCode = "";
  /** The node cannot be reached, or its answer is overdue. */
  isSilent = false;
  heardMs = 0;
  #timer = 0;
  #isBusy = false;

  /**
   * @param {() => string | undefined} path is below api/, or undefined if there is nothing to ask.
   * @param {() => number} pauseMs lies between an answer and the next request.
   * @param {number} overdueMs
   */
  constructor(path, pauseMs, overdueMs = 5000) {
    super();
    this.path = path;
    this.pauseMs = pauseMs;
    this.overdueMs = overdueMs;
  }

  /** Asks now, and then again after each pause, until the tab is hidden. */
  async poll() {
    const path = this.path();
    clearTimeout(this.#timer);
    if (this.#isBusy || document.hidden || path === undefined) return;
    this.#isBusy = true;
    // An error may be slow each time, and says more than that the next one is overdue.
    const overdue = this.error ? 0 : setTimeout(() => this.#announce(true), this.overdueMs);
    const status = await this.#fetch(path).catch(() => undefined);
    clearTimeout(overdue);
    this.#isBusy = false;
    this.#announce(status === undefined);
    const pauseMs = status === 401 || status === 403 ? REFUSED_PAUSE_MS : this.pauseMs();
    this.#timer = setTimeout(() => this.poll(), path === this.path() ? pauseMs : 0);
  }

  /** @param {string} path */
  async #fetch(path) {
    // The page's own address may hold a user and a password, which fetch() refuses.
    const url = new URL(`api/${path}`, location.origin + location.pathname);
    const signal = AbortSignal.timeout(TIMEOUT_PER_OVERDUE * this.overdueMs);
    const response = await fetch(url, { signal });
    const body = await response.json();
    this.data = response.ok ? body : undefined;
    const error = response.ok ? "" : String(body.error ?? `the status is ${response.status}`);
    this.error = error && explain(error);
    this.errorCode = codeOf(error);
    this.heardMs = Date.now();
    return response.status;
  }

  /** @param {boolean} isSilent */
  #announce(isSilent) {
    this.isSilent = isSilent;
    this.dispatchEvent(new Event("change"));
  }
}
