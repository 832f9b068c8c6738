/** Cluster files, which use the field names and units of scenarios. */
import { ClusterSpec } from '../cluster/cluster.ts';
import { fileForm } from './file-form.ts';
import { ScenarioForm } from './scenario.ts';

/** Parses the content of a cluster file into a cluster spec and its `setup`. */
export const ClusterFile = fileForm(
  ClusterSpec.omit({ packs: true, builds: true, securityGroups: true })
    .partial({ name: true })
    .extend({ setup: ScenarioForm.shape.setup }),
);

/** The defaults alone would start eight nodes, although the file may only not have been saved yet. */
export const EMPTY_CLUSTER_FILE = 'The file is empty. Describe the cluster, as in "peers: 5".';
