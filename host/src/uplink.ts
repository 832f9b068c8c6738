/** Facts about this computer's link to the internet. Only a real Host provides them. */
export interface Uplink {
  /** Whether SKEP_OFFLINE blocks this IP literal. */
  isBlocked(ip: string): boolean;
  /** Resolves with undefined without an IPv4 router, and with SKEP_OFFLINE. */
  defaultRoute(): Promise<Route | undefined>;
}

export interface Route {
  /** The router's IPv4 address. */
  readonly gateway: string;
  /** Our address in the router's network. */
  readonly localHost: string;
}
