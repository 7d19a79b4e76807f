/** Facts about a node's HTTP interface: routes, status codes, headers, JSON fields and metrics. */

const json = { 'content-type': 'application/json' };
const requests: readonly (readonly [line: string, init?: RequestInit])[] = [
  ['GET /'],
  ['GET /healthz'],
  ['GET /readyz'],
  ['GET /dashboard/state'],
  ['PUT /v1/keys/page?ttl=1h&consistency=ALL', { body: 'hello' }],
  ['PUT /v1/keys/page', { body: 'other', headers: { 'if-none-match': '*' } }],
  ['GET /v1/keys/page'],
  ['GET /v1/keys/page?consistency=MOST'],
  ['GET /v1/keys/absent'],
  ['GET /v1/keys?limit=2'],
  ['GET /v1/keys'],
  ['GET /v1/watch?prefix=page'],
  ['POST /quorate.v1.KeyValueService/Get', { body: '{"text_key":"page"}', headers: json }],
  ['POST /quorate.v1.ClusterService/LocateKey', { body: '{"key":7}', headers: json }],
  ['DELETE /v1/keys/page'],
  ['POST /put', { body: '{"key":"colour","value":"blue"}', headers: json }],
  ['GET /get?key=colour'],
  ['DELETE /delete?key=colour'],
];

export async function observeHttp(address: string): Promise<readonly string[]> {
  const origin = `http://${address}`;
  const openApi = await fetch(`${origin}/openapi.json`);
  const facts = routeFacts((await openApi.json()) as OpenApi);
  for (const [line, init] of requests) {
    const [method = '', path] = line.split(' ');
    const response = await fetch(`${origin}${path}`, { ...init, method });
    const subject = `http "${line}"`;
    const [type = 'empty'] = response.headers.get('content-type')?.split(';') ?? [];
    facts.push(`${subject} responds ${response.status} ${type}`);
    if (response.headers.has('etag')) facts.push(`${subject} has an ETag`);
    if (type === 'application/json') facts.push(...jsonFacts(subject, await response.text()));
    else await response.body?.cancel();
  }
  return [...facts, ...metricFacts(await (await fetch(`${origin}/metrics`)).text())];
}

interface OpenApi {
  readonly paths: Record<string, Record<string, { parameters?: { in: string; name: string }[] }>>;
}

function routeFacts({ paths }: OpenApi): string[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { parameters = [] }]) => {
      const route = `route ${method.toUpperCase()} ${path}`;
      return [route, ...parameters.map((each) => `${route} ${each.in} ${each.name}`)];
    }),
  );
}

function metricFacts(text: string): readonly string[] {
  const types = [...text.matchAll(/^# TYPE (.+)/gm)].map(([, family]) => `metric ${family}`);
  const labels = [...text.matchAll(/^(\w+)\{(.+)\}/gm)].flatMap(([, name, pairs = '']) =>
    [...pairs.matchAll(/(\w+)="/g)].map(([, label]) => `metric ${name} label ${label}`),
  );
  return [...types, ...labels];
}

/** The path and type of every field in a JSON document, or in lines of JSON. */
export function jsonFacts(subject: string, text: string): readonly string[] {
  const documents = text.split(/\n(?=[{[])/).filter((document) => /^[{[]/.test(document));
  return documents.flatMap((document) => fieldFacts(`${subject} $`, JSON.parse(document)));
}

function fieldFacts(path: string, value: unknown): readonly string[] {
  // A measurement without samples is null, so null counts as a number.
  if (value === null) return [`${path} number`];
  if (Array.isArray(value)) {
    return [`${path} array`, ...value.flatMap((item) => fieldFacts(`${path}[]`, item))];
  }
  const fields = typeof value === 'object' ? Object.entries(value) : [];
  return [
    `${path} ${typeof value}`,
    ...fields.flatMap(([name, field]) => fieldFacts(`${path}.${name}`, field)),
  ];
}
