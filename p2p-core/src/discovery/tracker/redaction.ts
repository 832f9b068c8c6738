/** Hides the secrets of tracker URLs. */

/** Keeps only scheme, host and port. The other parts may identify an account on a private tracker. */
export function redactUrl(url: string): string {
  const parsed = URL.parse(url);
  return parsed?.host ? `${parsed.protocol}//${parsed.host}` : 'unreadable URL';
}

/**
 * Redacts credentials, because some trackers quote the request. Long path or query parts count as passkeys.
 */
export function redactMessage(url: string, message: string): string {
  const parsed = URL.parse(url);
  if (parsed === null) return message;
  const keys = `${parsed.pathname}${parsed.search}`.split(/[/?&=]/).filter((part) => part.length >= 16);
  const secrets = [parsed.username, parsed.password, ...keys].filter((part) => part !== '');
  // A short user name may also be part of an ordinary word, so it must match a whole word.
  const patterns = secrets.map((secret) =>
    /^\w{1,3}$/.test(secret) ? new RegExp(`\\b${secret}\\b`, 'g') : secret,
  );
  return patterns.reduce<string>((text, pattern) => text.replaceAll(pattern, '…'), message);
}
