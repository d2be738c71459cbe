/** How a module ran before a restart, an evacuation or a drill, so that it can run in the same way afterwards. */
import * as z from 'zod';
import { snapshotSchema } from '../../system/codec.ts';

export const ranSchema = z.object({
  name: z.string(),
  /** The order that starts it again. Only a manual mirror has another one than `start`. */
  order: z.enum(['start', 'second', 'prim', 'prim alone']),
  wasReady: z.boolean(),
  /** True for a primary to which `defaultprim` brings its mirror back. */
  isHome: z.boolean(),
  /** What operators had ordered for a farm. */
  orders: snapshotSchema.pick({ draining: true, powers: true }).nullable(),
});

export type Ran = z.infer<typeof ranSchema>;
