/** Gives the movers of all modules that use the same secret one connection and one budget. */
import type { ProviderConfig } from '../config/provider-model.ts';
import { HttpClient } from '../system/http-client.ts';
import { ProviderApi } from './api.ts';
import { AwsMover, awsTransport } from './aws.ts';
import { Budget } from './budget.ts';
import { providerNames } from './credentials.ts';
import { HetznerMover, hetznerTransport } from './hetzner.ts';
import type { CloudOptions, Mover } from './mover.ts';

/** Hetzner allows a project 3,600 requests an hour, and EC2 an account five changes a second. */
export const routineGapMs = { aws: 500, hetzner: 6000 };

export class Accounts {
  readonly #http = new HttpClient({ maxAnswerBytes: 8 * 1024 * 1024 });
  readonly #known = new Map<string, { readonly value: string; readonly api: ProviderApi }>();

  /** `value` is that of the provider's secret, and has passed `checkProviderSecret`. */
  moverOf(config: ProviderConfig, value: string, options: CloudOptions): Mover {
    const key = [config.type, config.endpoint, config.region, config.secret].join(' ');
    const known = this.#known.get(key);
    const api = known?.value === value ? known.api : this.#open(config, value);
    this.#known.set(key, { value, api });
    return config.type === 'aws'
      ? new AwsMover(api, { ...options, routeTables: config.routeTables })
      : new HetznerMover(api, options);
  }

  #open(config: ProviderConfig, value: string): ProviderApi {
    const isAws = config.type === 'aws';
    return new ProviderApi({
      provider: providerNames[config.type],
      secret: { name: config.secret, value },
      budget: new Budget(isAws ? routineGapMs.aws : routineGapMs.hetzner),
      transport: isAws
        ? awsTransport(this.#http, config, value)
        : hetznerTransport(this.#http, config.endpoint, value),
    });
  }
}
