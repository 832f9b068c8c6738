/** On Kubernetes, a claim only needs today's labels. */
import { diskLabels } from '../../launchers/docker/naming.ts';
import type { KubernetesApi } from '../../launchers/kubernetes/api.ts';
import { CLAIMS } from '../../launchers/kubernetes/claim-store.ts';
import { type AdoptDisks, oldVolumeName } from './old-disks.ts';

export function adoptClaims(api: KubernetesApi, release: string): AdoptDisks {
  return async ({ name, uid, disks }) => {
    for (const { slot } of disks) {
      const path = `${CLAIMS}/${oldVolumeName(uid, slot)}`;
      // The old `skep down` would delete each claim that has the label of its cluster.
      const labels = {
        ...diskLabels(release, { cluster: name, slot, clusterUid: uid }),
        'skep.cluster': null,
      };
      if (await api.get(path)) await api.patch(path, { metadata: { labels } });
    }
  };
}
