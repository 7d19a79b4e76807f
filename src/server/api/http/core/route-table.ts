import type { Route } from './route.ts';

/** Finds the routes of a path. */
export class RouteTable {
  readonly #entries: readonly Entry[];

  constructor(routes: readonly Route[]) {
    this.#entries = routes.map((route) => {
      const brace = route.path.indexOf('{');
      return { route, isOpen: brace !== -1, start: route.path.slice(0, brace >>> 0) };
    });
  }

  /** The routes of a path, one for each method. */
  find(path: string): readonly Route[] {
    return this.#entries
      .filter(({ start, isOpen }) => (isOpen ? path.startsWith(start) : path === start))
      .map(({ route }) => route);
  }

  /** All there is, a line for each path: `GET PUT /v1/keys/{key}: a value as it is`. */
  get lines(): readonly string[] {
    const paths = new Map<string, Route[]>();
    for (const { route } of this.#entries) {
      paths.set(route.path, [...(paths.get(route.path) ?? []), route]);
    }
    return [...paths].map(([path, routes]) => {
      const methods = routes.map(({ method }) => method).join(' ');
      return `${methods} ${path}: ${routes[0]?.summary}`;
    });
  }
}

interface Entry {
  readonly route: Route;
  readonly isOpen: boolean;
  /** The path up to its segment in braces. */
  readonly start: string;
}
