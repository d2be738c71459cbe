/** The steps that the server which protects an application asks of each server. */
import * as z from 'zod';
import { Shares } from '../agent/jobs/scope.ts';
import { Assignment, Ending } from './record.ts';
import { SurveyOrder } from './survey.ts';

const module = z.string().min(1).max(64);
const step = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.object({ step: z.literal(name), ...shape });

export const Step = z.discriminatedUnion('step', [
  step('survey', { order: SurveyOrder }),
  step('state', { module }),
  step('take', {
    module,
    assignment: Assignment,
    /** The module in base64. */
    archive: z.string(),
    lan: z.string(),
    files: z.array(z.object({ path: z.string(), text: z.string(), unless: z.string().optional() })),
  }),
  step('start', { module }),
  step('commit', { module }),
  /** The notes of the answer are the paths that the server has refused to change. */
  step('jobs', { module, shares: Shares, force: z.boolean() }),
  step('stop', { module }),
  step('decide', { module, ending: Ending }),
  step('release', { module, ending: Ending }),
]);
export type Step = z.infer<typeof Step>;
export type StepOf<Name extends Step['step']> = Extract<Step, { step: Name }>;
