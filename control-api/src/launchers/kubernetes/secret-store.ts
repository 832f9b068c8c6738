/** The secrets of programs in Kubernetes. A pod mounts none of them, so one Secret can hold the keys of all nodes. */
import { fromBase64 } from '@skep/host/bytes';
import { ownSecretError, type SecretStore } from '../../ports/secret-store.ts';
import { labels } from '../docker/naming.ts';
import type { KubernetesApi } from './api.ts';

interface Secret {
  readonly type?: string;
  readonly metadata: { readonly labels?: Record<string, string> };
  readonly data?: Record<string, string>;
}

/** Helm's record of a release contains the admin token, and a service account's token has the control API's rights. */
const platformTypes = ['helm.sh/release.v1', 'kubernetes.io/service-account-token'];

/** `keys/db-1/node.key` is the key `node.key` of the Secret `keys-db-1`. A source without a slash is a key of a Secret of the same name. */
function placeOf(source: string): { name: string; key: string } {
  const parts = source.split('/').filter((part) => part !== '.');
  const key = parts.pop() ?? '';
  return { name: parts.join('-') || key, key };
}

export function kubernetesSecretStore(api: KubernetesApi): SecretStore {
  return {
    identify: (source) => Object.values(placeOf(source)).join('/'),
    async read(source) {
      const { name, key } = placeOf(source);
      if (!/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/.test(name))
        throw new Error(`${name} cannot be the name of a Secret. Write the source as SECRET/KEY.`);
      const secret = await api.get<Secret>(`secrets/${name}`);
      if (secret === undefined)
        throw new Error(
          `The namespace has no Secret ${name}. Create it with \`kubectl create secret generic ${name} --from-file=${key}=FILE\`.`,
        );
      const {
        type = '',
        metadata: { labels: own = {} },
        data = {},
      } = secret;
      if (platformTypes.includes(type) || labels.owner in own || own['app.kubernetes.io/name'] === 'skep')
        throw ownSecretError(`The Secret ${name}`);
      if (!Object.hasOwn(data, key)) throw new Error(`The Secret ${name} has no key ${key}. Add it.`);
      return fromBase64(data[key]!);
    },
  };
}
