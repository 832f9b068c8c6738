import type { Extension } from './extension.ts';
import { utMetadata } from './ut-metadata.ts';

/** The extensions of every node. Their message ids follow this order, starting at 1. */
export const builtInExtensions: readonly Extension[] = [utMetadata];
