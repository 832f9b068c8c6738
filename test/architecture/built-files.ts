/** The files that tools/build.ts puts into the image, besides the `.mjs` bundles. */
export const builtFiles = [
  'agent.cjs',
  'companion.sh',
  'dashboard.html',
  'docs.html',
  'licenses.txt',
  'namespaces.sh',
  'proxy.sh',
  'skep-assertion-files.py',
  'skep-disk.py',
  'skep-exec.py',
  'skep-guard.sh',
  'skep-network-helper',
  'skep-process-group.py',
  'start.sh',
  'swagger-ui-bundle.js',
  'swagger-ui.css',
];
