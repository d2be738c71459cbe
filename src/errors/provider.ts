/** Errors of addresses that a provider moves. */
export const providerErrors = {
  'HF-PROVIDER-001': {
    sentence: 'the secret {name} cannot be used for {provider}: {reason}',
    hint: 'Run `holdfast secret {name}`, and enter {content}.',
  },
  'HF-PROVIDER-002': {
    sentence: '{provider} refuses {request}: {reason}',
    hint: 'Check the credentials and their permissions, which docs/operate/providers.md lists. `holdfast secret {name}` replaces them on all servers.',
  },
  'HF-PROVIDER-003': {
    sentence: '{provider} has not carried out {request}: {reason}',
    hint: "Holdfast keeps trying. Check the provider's status, other programs that use up its rate limit, and this server's way to the API, including DNS.",
  },
  'HF-PROVIDER-004': {
    sentence: 'this server cannot be identified at {provider}: {reason}',
    hint: 'Check that the credentials belong to the right account, project and region, and that name of <interface> is the device at which clients arrive. Or name the server with <host name id> in <provider>.',
  },
  'HF-PROVIDER-005': {
    sentence: 'there is no route for {destination} in {place}',
    hint: 'Holdfast only replaces routes. Create it with `aws ec2 create-route` in each route table that the clients or the servers use.',
  },
  'HF-PROVIDER-006': {
    sentence:
      'AWS drops the packets for a virtual IP at {id}, because its source/destination check is on',
    hint: 'Run `aws ec2 modify-network-interface-attribute --network-interface-id {id} --no-source-dest-check`.',
  },
  'HF-PROVIDER-007': {
    sentence: '{addr} cannot be used at Hetzner Cloud: {reason}',
    hint: "Look at the floating IPs in Hetzner's console. They must be in the project of the token, and in the network zone of the servers.",
  },
  'HF-PROVIDER-008': {
    sentence: 'nothing moves the addresses with arrival="provider"',
    hint: 'Add <provider type="aws"> or <provider type="hetzner"> to userconfig.xml, or write the script bin/move_clients, make it executable, and run `holdfast module copy --replace`.',
  },
  'HF-PROVIDER-009': {
    sentence: 'the clients could not be moved to this server: {reason}',
    hint: 'Remove the cause that `move_clients validate` has printed.',
  },
  'HF-PROVIDER-010': {
    sentence: '{provider} has not confirmed lately that the clients could be moved to this server',
    hint: 'The validation is still waiting for an answer, or for the rate limit. If this lasts, look for other programs that use up that limit.',
  },
  'HF-PROVIDER-011': {
    sentence: 'the script move_clients cannot start: {reason}',
    hint: 'Correct it, and bring it to the other servers with `holdfast module copy --replace`.',
  },
  'HF-CONFIG-540': {
    sentence:
      'a provider moves an address from one server to another, which only mirrors and floating addresses need',
    hint: 'Give a farm arrival="balancer" or arrival="route". For an address that stays on one server, use `holdfast float`.',
  },
  'HF-CONFIG-541': {
    sentence: '<provider type="{type}"> has no address to move',
    hint: 'Add arrival="provider" to the <interface> of the address.',
  },
  'HF-CONFIG-542': {
    sentence: '<provider type="aws"> needs the region of the servers',
    hint: 'Add it, as in region="eu-central-1".',
  },
  'HF-CONFIG-543': {
    sentence: '"{value}" is not valid in {attribute} of <{element}>',
    hint: 'It must look like {example}.',
  },
  'HF-CONFIG-544': {
    sentence: 'endpoint of <provider> must be an HTTP or HTTPS URL without credentials or a query',
    hint: 'It must look like {example}, which is the default.',
  },
  'HF-CONFIG-545': {
    sentence: 'this <host> has the same name or id as that in line {first}',
    hint: 'List each server once, with its own id.',
  },
} as const;
