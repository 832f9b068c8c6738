#!/usr/bin/env node
/**
 * Runs the control API and connects it to `experiments`. control-api/src/main.ts lists the environment
 * variables. In addition, SKEP_RESULTS_BUCKET names an S3 bucket that keeps a copy of all studies.
 */
import { join } from 'node:path';
import { serve } from '@skep/control-api/main';
import { runnerLimits } from '@skep/experiments';
import { StudyService } from '@skep/experiments/node';

serve(async ({ host, api, stateDirectory, ...options }) => {
  const { runner } = options;
  const directory = join(stateDirectory, 'studies');
  const bucket = process.env.SKEP_RESULTS_BUCKET;
  // Import on demand, because the AWS SDK is slow to load.
  const archive = bucket ? (await import('./s3-archive.ts')).s3Archive(bucket, directory) : undefined;
  return new StudyService(
    { host, api, archive },
    { ...options, directory, check: (plan) => runnerLimits(plan, runner) },
  );
});
