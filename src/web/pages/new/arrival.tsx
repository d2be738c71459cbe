/** Asks how clients arrive at a virtual IP. Its value is that of the option `--arrival`. */
import { Field, type FieldText } from './field.tsx';

interface Way {
  readonly choice: string;
  readonly help: string;
  readonly settings?: FieldText;
}

const ways: Readonly<Record<string, Way>> = {
  '': {
    choice: 'By ARP, in the network of the servers',
    help: 'Choose a free address in that network. Clouds and most hosters ignore ARP.',
  },
  balancer: {
    choice: 'Through a load balancer',
    help: 'The virtual IP is the address of the balancer.',
    settings: {
      label: 'Health port',
      help: 'The balancer checks it by HTTP. The default is 9010. Add mode=passthrough if the balancer passes packets on unchanged.',
    },
  },
  route: {
    choice: 'By a route that BIRD or FRR announces',
    help: 'Each server needs a routing daemon with a BGP session.',
  },
  aws: {
    choice: 'By a route in an AWS VPC',
    help: 'The route must exist, and the secret named aws must hold an access key.',
    settings: { label: 'Region', help: 'For example, eu-central-1.' },
  },
  hetzner: {
    choice: 'As a floating IP of Hetzner Cloud',
    help: 'The secret named hetzner must hold an API token that may write.',
  },
};

const choices = Object.fromEntries(Object.entries(ways).map(([key, way]) => [key, way.choice]));

export function ArrivalFields({
  value,
  onValue,
}: {
  readonly value: string;
  readonly onValue: (value: string) => void;
}) {
  const [name = ''] = value.split(':');
  const { help = '', settings } = ways[name] ?? {};
  return (
    <>
      <Field
        label="How clients arrive"
        option="--arrival"
        value={name}
        {...{ help, choices, onValue }}
      />
      {settings !== undefined && (
        <Field
          {...settings}
          value={value.slice(name.length + 1)}
          onValue={(text) => onValue(`${name}:${text}`)}
        />
      )}
    </>
  );
}
