// Turns the node's errors into sentences. Their codes are meant for programs.

/** @type {Record<string, string>} */
const BY_CODE = {
  CLUSTERDOWN: "This cannot be shown while part of the cluster is down or out of reach.",
  LOADING: "This cannot be shown while a restore or an import is loading the cluster.",
  NOAUTH: "The cluster asks for a password. Reload the page to log in.",
  WRONGPASS: "Your password is not accepted any more. Reload the page to log in.",
  TRYAGAIN: "The cluster cannot answer just now. The console keeps asking.",
};

/** @type {(error: string) => string} */
export const codeOf = (error) => /^[A-Z]{3,}(?= |$)/.exec(error)?.[0] ?? "";

/** @type {(error: string) => string} */
export function explain(error) {
  const code = codeOf(error);
  const text = error.slice(code.length).trim() || "the node has refused to answer";
  return BY_CODE[code] ?? `${text[0].toUpperCase()}${text.slice(1).replace(/\.$/, "")}.`;
}

/**
 * A finding quotes what a client was told behind that client's address.
 * @type {(what: string) => string}
 */
export const withoutCodes = (what) => what.replace(/( from \S+: )[A-Z]{3,} /g, "$1");
