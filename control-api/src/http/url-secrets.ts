/** Removes passwords and passkeys from the URLs in a text. */
import { isSecretName } from '@skep/contract/cluster/known-secrets';

const HIDDEN = '***';
/** Quotes and backslashes end a URL, because the text may be JSON, HTML or a command. The space in a placeholder does not. */
const urlRest = /(?:\[(?:env|secret) [\w. -]+\]|[^\s"'<>\\])+/.source;
/** Begins after the scheme. */
const urlPattern = new RegExp(`://${urlRest}`, 'g');
const magnetPattern = new RegExp(`magnet:\\?${urlRest}`, 'gi');
/** A tracker's URL that has no room for a passkey. */
const openTracker = /^\w+:\/\/[^/@?#]+(\/|\/announce)?$/;

function hideInUrl(url: string): string {
  const withoutLogin = url.replace(/^:\/\/[^/?#]*@/, `://${HIDDEN}@`);
  const [origin] = /^:\/\/[^/?#]*/.exec(withoutLogin)!;
  const rest = withoutLogin.slice(origin.length);
  // Private trackers put the passkey before or after `announce`.
  if (rest.includes('/announce') && rest !== '/announce') return `${origin}/${HIDDEN}`;
  const hideValue = (parameter: string, name: string) =>
    isSecretName(name) ? `${name}=${HIDDEN}` : parameter;
  return origin + rest.replace(/(?<=[?&;])([\w-]+)=[^&]*/g, hideValue);
}

/** Any part of a web seed's URL can be a key, so none stays. */
function hideInMagnet(link: string): string {
  const isShown = (parameter: string) => {
    const tracker = new URLSearchParams(parameter).get('tr');
    return tracker === null ? /^(xt|dn|so|x\.pe)=/.test(parameter) : openTracker.test(tracker);
  };
  const parameters = link.slice('magnet:?'.length).split('&');
  return `magnet:?${parameters.filter(isShown).join('&')}`;
}

export function hideUrlSecrets(text: string): string {
  return text.includes(':') ? text.replace(magnetPattern, hideInMagnet).replace(urlPattern, hideInUrl) : text;
}
