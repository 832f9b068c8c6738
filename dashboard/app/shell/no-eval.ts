/** The page's security policy forbids the generated code that zod would use. Import this before any schema. */
import * as z from 'zod';

z.config({ jitless: true });
