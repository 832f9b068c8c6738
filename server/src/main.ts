#!/usr/bin/env node
/**
 * Runs the control API and connects it to `experiments` and `dashboard`. control-api/src/main.ts lists the
 * environment variables. In addition:
 * - SKEP_RESULTS_BUCKET: an S3 bucket that keeps a copy of all studies.
 * - SKEP_SIM_WORKER: the program that performs simulated runs. `skep` sets it.
 * - SKEP_SCENARIOS: the directory of the example scenarios. `skep` sets it.
 */
import { join } from 'node:path';
import { serve } from '@skep/control-api/main';
import { dashboardHtml } from '@skep/dashboard';
import { StudyService } from '@skep/experiments/node';

serve(dashboardHtml, async ({ host, api, stateDirectory, ...options }) => {
  const { SKEP_SIM_WORKER: simWorker, SKEP_SCENARIOS: scenarios } = process.env;
  const directory = join(stateDirectory, 'studies');
  const bucket = process.env.SKEP_RESULTS_BUCKET;
  // Import on demand, because the AWS SDK is slow to load.
  const archive = bucket ? (await import('./s3-archive.ts')).s3Archive(bucket, directory) : undefined;
  return new StudyService({ host, api, archive }, { ...options, directory, simWorker, scenarios });
});
